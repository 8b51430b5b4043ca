// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// Looks for attached-key indexes that were copied to a cluster under their Sentinel names.
///
/// Such keys are spread over all slots, so a sample of the keyspace is enough.
struct UntaggedIndexScan {
  private static let stepsMax = 10
  private static let keysPerStep = 1000

  /// `sessions.prefix`.
  let prefix: String

  /// Returns whether the sample has such an index. A failed request ends the scan.
  ///
  /// - Parameter ask: Runs a command, and returns nil if there is no reply.
  func run(_ ask: @Sendable ([String]) async -> RESPValue?) async -> Bool {
    let pattern: String = SessionKeys.untaggedAttachedPattern
    var cursor = "0"
    for _ in 0..<Self.stepsMax {
      let scan: [String] = [
        "SCAN", cursor, "MATCH", pattern, "COUNT", "\(Self.keysPerStep)", "TYPE", "zset",
      ]
      let reply: RESPValue? = await ask(scan)
      guard let page = reply?.elements, page.count == 2, let next = page[0].text else {
        return false
      }
      let keys: [String] = (page[1].elements ?? []).compactMap { $0.text }
      if let key = keys.first(where: { isUntagged($0) }) {
        let last: RESPValue? = await ask(["ZRANGE", key, "-1", "-1"])
        guard let entries = last?.elements else { return false }
        // An app may use the same key name, so the entry must be one of Holdfast's.
        let entry: String = entries.first?.text ?? ""
        if IndexMember.isAttachedKey(Array(entry.utf8)) { return true }
      }
      if next == "0" { return false }
      cursor = next
    }
    return false
  }

  private func isUntagged(_ key: String) -> Bool {
    SessionKeys.isUntaggedAttached(Array(key.utf8), prefix: prefix)
  }
}
