// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

extension Node {
  /// Kills a master, but not between its writes to two replicas, which would rule out a fast
  /// failover.
  func killWithEqualReplicas() async {
    freeze()
    await kill()
  }

  /// Fills the sockets to frozen replicas, which would otherwise find later writes there.
  func fillReplicationSockets(key: String = "filling") async throws {
    let filling = String(repeating: "x", count: 1 << 20)
    for _ in 0..<16 { try #require(try await query(["SET", key, filling]) == .okay) }
  }
}
