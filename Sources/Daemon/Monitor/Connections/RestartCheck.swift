// SPDX-License-Identifier: Apache-2.0

import Failover
import RESP

/// Finds out whether a restarted master came back without data. It asks once per process, before
/// the tracker learns about that process and lets requests write to it.
struct RestartCheck {
  private var runID: String?
  private var data: NodeIdentity.StartupData?

  /// - Parameter runID: The process last known at the address, if any.
  init(runID: String?) { self.runID = runID }

  /// Returns the identity with `startupData` filled in.
  mutating func complete(
    _ identity: NodeIdentity, on connection: inout KeptConnection, timeoutMilliseconds: Int64
  ) async throws(ConnectionError) -> NodeIdentity {
    if let runID, runID != identity.runID {
      data = nil
      if identity.isMaster {
        let replies = try await connection.ask(
          [["INFO", "persistence"], ["INFO", "keyspace"]], timeoutMilliseconds: timeoutMilliseconds)
        data = Self.startupData(Array(replies.suffix(2)))
      }
    }
    runID = identity.runID
    var identity = identity
    identity.startupData = data
    return identity
  }

  /// Nil if the replies do not tell, as while the node is still loading.
  private static func startupData(_ replies: [RESPValue]) -> NodeIdentity.StartupData? {
    guard let persistence = replies.first, let keyspace = replies.last,
      persistence.infoField("loading") == "0"
    else { return nil }
    if case .error = keyspace { return nil }
    let hasAOF = persistence.infoField("aof_enabled") == "1"
    // Other hosts may have written already. Redis 7 and later report what they loaded.
    if !hasAOF, let loaded = persistence.infoField("rdb_last_load_keys_loaded") {
      return loaded == "0" ? .nothing : .snapshot
    }
    var hasKeys = false
    keyspace.forEachInfoLine { name, _ in if name.starts(with: "db".utf8) { hasKeys = true } }
    return !hasKeys ? .nothing : hasAOF ? .appendOnlyFile : .snapshot
  }
}
