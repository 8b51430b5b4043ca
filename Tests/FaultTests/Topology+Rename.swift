// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

extension Topology {
  /// Makes these sentinels send another command in place of this one.
  func rename(_ command: String, to other: String, at sentinels: [Node]) async throws {
    for sentinel in sentinels {
      let reply = try await sentinel.query([
        "SENTINEL", "SET", options.masterName, "rename-command", command, other,
      ])
      try #require(reply == .simple("OK"))
    }
  }
}
