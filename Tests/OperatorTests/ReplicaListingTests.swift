// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import TestSupport
import Testing

@testable import Monitor
@testable import Proxy

/// The rule: a replica's stale connections do not change the parsed list of replicas.
struct ReplicaListingTests {
  private static func info(_ replicas: [String]) -> RESPValue {
    let lines = replicas.enumerated().map { "slave\($0):\($1)" }
    let head = ["role:master", "master_repl_offset:90"]
    return .text((head + lines).map { $0 + "\r\n" }.joined())
  }

  private static func progress(_ replicas: [String]) throws -> ReplicationProgress {
    var reply: [UInt8] = []
    reply.write(info(replicas), .two)
    return try #require(reply.withUnsafeBytes { ReplicationProgress($0) })
  }

  @Test(arguments: UInt64(1)...50) func ignoresSupersededConnections(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    func line(host: Int, state: String, lag: ClosedRange<Int>) -> String {
      "ip=10.0.0.\(host),port=6379,state=\(state),offset=\(Int.random(in: 0...90, using: &random)),"
        + "lag=\(Int.random(in: lag, using: &random))"
    }
    // The first two replicas are behind NAT and share an address. The last one can be frozen.
    let live = [(1, 1), (1, 1), (2, 1), (3, 60)].map { host, lag in
      line(host: host, state: Int(seed) % 4 == host ? "wait_bgsave" : "online", lag: 0...lag)
    }
    let stale = (0..<1 + Int(seed % 3)).map {
      line(host: 1 + (Int(seed) / 3 + $0) % 3, state: "online", lag: 2...60)
    }
    let (plain, listed) = (try Self.progress(live), try Self.progress(stale + live))
    #expect(plain.replicas.count == live.count && plain.staleCount == 0)
    #expect(listed.replicas == plain.replicas && listed.staleCount == stale.count)
    let identity = try NodeIdentity(replies: [.text("run_id:abc\r\n"), Self.info(stale + live)])
    #expect(identity.replicas == plain.replicas)
    #expect(identity.replicaCount == plain.replicas.count { $0.offset != nil })
  }
}
