// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

@Suite("The master is a process, not an address", .faultTest)
struct MasterIdentityTests {
  @Test("Another Redis at the address that Sentinel reports gets no writes")
  func anotherRedis() async throws {
    let options = TopologyOptions {
      $0.replicas = 0
      $0.sentinels = 1
      $0.quorum = 1
      $0.downAfterMilliseconds = 120_000
    }
    try await Topology.with(options) { lab in
      // Sentinel's open connections still reach the real master.
      let port = lab.initialMaster.port
      let master = try await LabClient.connect(.tcp("127.0.0.1", port))
      try #require(try await master.command("CONFIG", "SET", "bind", "127.0.1.2") == .simple("OK"))
      try await AddressMoveTests.withRedis("127.0.0.1", port) { other in
        let arguments = ["--set", "failover.waitMilliseconds=3000"]
        try await withDaemon(try await Daemon.start(for: lab, arguments: arguments)) { daemon in
          let reply = try await daemon.connect().command("SET", "k", "v")
          #expect(reply != .simple("OK"))
          #expect(try await other.command("DBSIZE") == .integer(0))
        }
      }
    }
  }

  @Test("A master that restarts empty is reported as data loss", arguments: [true, false], [1, 0])
  func restart(isEmpty: Bool, sentinels: Int) async throws {
    let options = TopologyOptions {
      $0.replicas = 0
      $0.sentinels = sentinels
      $0.quorum = 1
      $0.appendOnly = true
      $0.downAfterMilliseconds = 120_000
    }
    try await Topology.with(options) { lab in
      let address = sentinels == 0 ? ["--redis", "127.0.0.1:\(lab.initialMaster.port)"] : []
      try await withDaemon(try await Daemon.start(for: lab, arguments: address)) { daemon in
        try await daemon.waitUntilServing()
        let client = try await daemon.connect()
        #expect(try await client.command("SET", "k", "v") == .simple("OK"))
        try await lab.initialMaster.restart(empty: isEmpty)
        try await daemon.waitForLog("available again after")
        #expect(daemon.log.contains("data was lost") == isEmpty)
        let metrics = try await client.command("HOLDFAST.METRICS").text ?? ""
        #expect(metrics.contains("\nholdfast_failovers_lossy_total 1\n"))
      }
    }
  }
}
