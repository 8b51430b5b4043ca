// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// A master's replication offset, and how much of it each replica has acknowledged.
struct ReplicationProgress {
  static let command = [UInt8].command(["INFO", "replication"])

  let offset: UInt64
  private(set) var replicas: [ConnectedReplica] = []
  /// How many further replicas have no TCP port. `WAIT` counts them too.
  private(set) var portlessCount = 0

  /// Parses the reply to ``command``; nil if it is an error or the node is not a master.
  init?(_ reply: UnsafeRawBufferPointer) {
    guard let info = RESPValue(reply: reply),
      info.infoField("role") == "master",
      let offset = info.infoField("master_repl_offset").flatMap({ UInt64($0) })
    else { return nil }
    self.offset = offset
    var (replicas, count): ([ConnectedReplica], Int) = ([], 0)
    info.forEachInfoLine { name, value in
      guard ConnectedReplica.isField(name) else { return }
      count += 1
      if let replica = ConnectedReplica(name: name, value: value) { replicas.append(replica) }
    }
    (self.replicas, portlessCount) = (replicas, count - replicas.count)
  }
}
