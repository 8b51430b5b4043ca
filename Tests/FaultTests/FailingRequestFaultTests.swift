// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Every report says when requests fail", .faultTest)
struct FailingRequestFaultTests {
  private static func isHealthy(_ observed: ObservedDaemon) async throws -> Bool {
    let arguments = ["status", "--socket", observed.daemon.socketPath]
    return try await runProgram(Program.find("holdfast"), arguments, in: TestDirectory()).status
      == .exited(0)
  }

  @Test(
    "Writes fail while reads work, until the cause is fixed",
    arguments: [
      ("NOPERM", "ACL LOG", ["ACL", "SETUSER", "default"], "-set", "+set"),
      ("OOM", "maxmemory", ["CONFIG", "SET", "maxmemory"], "1", "0"),
    ])
  func writesFail(code: String, advice: String, change: [String], bad: String, good: String)
    async throws
  {
    try await Topology.withSingle { lab in
      let node = lab.initialMaster
      try await ObservedDaemon.with(["--redis", "\(node.endpoint)"]) { observed in
        try await observed.daemon.waitUntilServing()
        let client = try await observed.daemon.connect()
        let admin = try await LabClient.connect(node.endpoint)
        _ = try await client.command("INCRBY", "k", "not a number")
        try await eventually("a healthy status") { try await Self.isHealthy(observed) }

        try await admin.command(change[0], change[1], change[2], bad)
        let outputs: [@Sendable () async throws -> String] = [
          { try await observed.tool("status") }, { try await observed.tool("status", "--json") },
          { try await observed.tool("top", "--once", "--interval", "0.1") },
          { try await observed.tool("doctor") }, { try await observed.page("/") },
        ]
        let parts = ["failed with \(code) at \(node.endpoint)", advice]
        for (index, output) in outputs.enumerated() {
          try await eventually("the cause and the fix in output \(index)", every: 200) {
            _ = try await client.command("SET", "k", "v")
            _ = try await client.command("GET", "k")
            let text = try await output()
            return parts.allSatisfy { text.contains($0) }
          }
        }
        _ = try await client.command("SET", "k", "v")
        #expect(try await !Self.isHealthy(observed))
        let gauge = "\nholdfast_requests_failing{code=\"\(code)\"} 1"
        #expect(try await observed.page("/metrics").contains(gauge))
        #expect(try await observed.page("/ready").contains(" 200 "))

        try await admin.command(change[0], change[1], change[2], good)
        try await eventually("a healthy status again", within: 20_000, every: 500) {
          _ = try await client.command("SET", "k", "v")
          return try await Self.isHealthy(observed)
        }
      }
    }
  }
}
