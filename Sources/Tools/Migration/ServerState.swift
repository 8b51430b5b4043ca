// SPDX-License-Identifier: Apache-2.0
import RESP

/// What one reply to `INFO all` says about a server.
struct ServerState: Equatable {
  /// How often each kind of write has run, including inside scripts. Unlike the replication offset,
  /// these counters ignore expiry, pub/sub and pings.
  struct Writes: Equatable {
    var restores: Int64 = 0
    var others: Int64 = 0
  }

  /// Such as `Redis 7.0.15`.
  var product = ""
  var runID = ""
  var isMaster = true
  /// The current replication ID, and the one from before the last failover.
  var replicationIDs: [String] = []
  var replicaCount = 0
  var keyCounts: [Int: Int64] = [:]
  var writes = Writes()
  var evictions: Int64 = 0
  var nowMilliseconds: Int64 = 0

  /// Changes when the master restarts, or is demoted and promoted again. In between, replication
  /// can replace its data without changing ``writes``.
  var termID: String { "\(runID)/\(replicationIDs.first ?? "")" }

  /// Whether this later state rules out that the data was changed, other than by expiry.
  func isUnchanged(since earlier: ServerState) -> Bool {
    writes == earlier.writes && evictions == earlier.evictions
  }
}

extension ServerState {
  /// Returns nil if the reply lacks the statistics that reveal writes.
  ///
  /// - Parameter writeCommands: The result of ``writeCommands(in:)``.
  init?(info: RESPValue, writeCommands: Set<String>) {
    self.init()
    var hasStatistics = false
    info.forEachInfoLine { nameBytes, valueBytes in
      let name = String(decoding: nameBytes, as: UTF8.self)
      // Both kinds of line begin with their count: `calls=7,usec=90` and `keys=7,expires=2`.
      let digits = valueBytes.drop { $0 != UInt8(ascii: "=") }.dropFirst()
        .prefix { $0 != UInt8(ascii: ",") }
      guard let count = Int64(String(decoding: digits, as: UTF8.self)) else { return }
      if name.hasPrefix("db"), let database = Int(name.dropFirst(2)) { keyCounts[database] = count }
      guard name.hasPrefix("cmdstat_") else { return }
      hasStatistics = true
      let command = String(name.dropFirst("cmdstat_".count))
      if command == "restore" {
        writes.restores = count
      } else if writeCommands.contains(command) {
        writes.others &+= count
      }
    }
    guard hasStatistics, !writeCommands.isEmpty, let id = info.infoField("run_id"),
      let replicationID = info.infoField("master_replid")
    else { return nil }
    runID = id
    replicationIDs = [replicationID, info.infoField("master_replid2") ?? replicationID]
    product =
      info.infoField("valkey_version").map { "Valkey \($0)" }
      ?? "Redis \(info.infoField("redis_version") ?? "")"
    isMaster = info.infoField("role") == "master"
    replicaCount = Int(info.infoField("connected_slaves") ?? "") ?? 0
    evictions = Int64(info.infoField("evicted_keys") ?? "") ?? 0
    nowMilliseconds = (Int64(info.infoField("server_time_usec") ?? "") ?? 0) / 1000
  }

  /// The commands and subcommands that write keys, from a reply to `COMMAND`.
  static func writeCommands(in reply: RESPValue) -> Set<String> {
    let commands: [[RESPValue]] = (reply.elements ?? []).compactMap(\.elements)
    let subcommands: [[RESPValue]] = commands.flatMap { fields -> [[RESPValue]] in
      (fields.dropFirst(9).first?.elements ?? []).compactMap(\.elements)
    }
    let names = (commands + subcommands).compactMap { fields -> String? in
      let flags: [RESPValue] = fields.dropFirst(2).first?.elements ?? []
      return flags.contains { $0.text == "write" } ? fields.first?.text : nil
    }
    return Set(names.filter { !$0.hasPrefix("function|") })
  }
}
