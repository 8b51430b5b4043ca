// SPDX-License-Identifier: Apache-2.0
import Doctor
import RESP

// What doctor can still learn from a server that has CONFIG or ACL disabled, or several addresses.
extension DeploymentFacts.Server {
  /// Fills in the settings that `CONFIG GET` did not return and `INFO` reports too.
  mutating func completeSettingsFromInfo() {
    let reported: [String: String?] = [
      "maxmemory": info["maxmemory"], "maxmemory-policy": info["maxmemory_policy"],
      "appendonly": info["aof_enabled"].map { $0 == "0" ? "no" : "yes" },
    ]
    settings.merge(reported.compactMapValues { $0 }) { configured, _ in configured }
  }

  /// Reads one `COMMAND INFO` reply for each of `TopologyMonitor.neededCommands`.
  mutating func readCommands(_ replies: [RESPValue]) {
    let names = TopologyMonitor.neededCommands
    guard replies.count == names.count else { return commandsNotAsked = "no answer" }
    for case .error(let text) in replies { return commandsNotAsked = text }
    absentCommands = zip(names, replies).filter { $0.1.elements == [.null] }.map { $0.0 }
  }

  /// Keeps one entry per identity, preferring an address that answers and delivers events.
  /// Entries without an identity are all kept.
  package static func distinct(_ entries: [(id: String?, server: Self)]) -> [Self] {
    func rank(_ server: Self) -> Int {
      server.failure != nil ? 0 : server.isSubscribed == false ? 1 : 2
    }
    var kept: [(id: String?, server: Self)] = []
    for entry in entries {
      guard let id = entry.id, let index = kept.firstIndex(where: { $0.id == id }) else {
        kept.append(entry)
        continue
      }
      if rank(entry.server) > rank(kept[index].server) { kept[index] = entry }
    }
    return kept.map { $0.server }
  }
}
