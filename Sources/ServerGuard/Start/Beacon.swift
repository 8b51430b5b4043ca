// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// What a waiting guard tells the other guards of its shard. Guards of different releases exchange
/// it, so fields may only be added.
struct Beacon: Equatable, Sendable {
  static let command = GuardMark.beaconCommand

  let disk: DiskState
  /// On a cluster, the shard's lines of `nodes.conf`.
  var clusterNodes = ""

  var reply: RESPValue {
    var fields: [(String, RESPValue)] = [
      ("content", .text(disk.content.rawValue)), ("modified", .integer(disk.modified)),
      ("cluster-nodes", .text(clusterNodes)),
    ]
    if let position = disk.position {
      fields += [("id", .text(position.replicationID)), ("offset", .text("\(position.offset)"))]
    }
    if let history = disk.history {
      fields += [
        ("marks", .array(history.marks.map(RESPValue.integer))),
        ("registration", .integer(history.lastRegistration)),
        ("later-writes", history.laterWriteCount.map(RESPValue.integer) ?? .null),
      ]
    }
    return .fields(fields)
  }
}

extension Beacon {
  init?(reply: RESPValue) {
    guard let fields = reply.dictionary, let modified = fields["modified"]?.integerValue,
      let content = DiskState.Content(rawValue: fields["content"]?.text ?? "")
    else { return nil }
    var disk = DiskState(content: content, modified: modified)
    if let id = fields["id"]?.text, let offset = UInt64(fields["offset"]?.text ?? "") {
      disk.position = DiskState.Position(replicationID: id, offset: offset)
    }
    if let marks = fields["marks"]?.elements, let last = fields["registration"]?.integerValue {
      disk.history = WriteHistory(
        marks: marks.compactMap(\.integerValue), lastRegistration: last,
        laterWriteCount: fields["later-writes"]?.integerValue)
    }
    self.init(disk: disk, clusterNodes: fields["cluster-nodes"]?.text ?? "")
  }
}
