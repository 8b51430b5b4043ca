// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

@Suite("The master is a process, not an address", .faultTest)
struct MasterIdentityTests {
  @Test("A master that restarts empty is reported as data loss", arguments: [true, false])
  func restart(isEmpty: Bool) async throws {
    let options = TopologyOptions {
      $0.replicas = 0
      $0.sentinels = 1
      $0.quorum = 1
      $0.appendOnly = true
      $0.downAfterMilliseconds = 120_000
    }
    try await withLab(options) { lab, daemon in
      try await daemon.waitUntilServing()
      let client = try await daemon.connect()
      #expect(try await client.command("SET", "k", "v") == .simple("OK"))
      try await lab.initialMaster.restart(empty: isEmpty)
      try await daemon.waitForLog("used again after")
      #expect(daemon.log.contains("data was lost") == isEmpty)
      let metrics = try await client.command("HOLDFAST.METRICS").text ?? ""
      #expect(metrics.contains("\nholdfast_failovers_lossy_total \(isEmpty ? 1 : 0)\n"))
    }
  }
}
