// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Readiness requires data connections", .faultTest)
struct ReadinessTests {
  private static func expectNotReady(_ observed: ObservedDaemon, _ reason: String) async throws {
    let client = try await observed.daemon.connect()
    try await eventually("the reason in the status", within: 20_000, every: 50) {
      let status = try await client.command("HOLDFAST.STATUS").dictionary ?? [:]
      return status["state"]?.text == "waiting" && status["reason"]?.text?.contains(reason) == true
    }
    try await observed.daemon.waitForLog(reason)
    #expect(try await client.command("HOLDFAST.PING") == .simple("WAITING"))
    #expect(try await observed.daemon.info()["holdfast_state"] == "waiting")
    #expect(try await observed.page("/metrics").contains("\nholdfast_master_serving 0"))
    // On an overloaded machine a probe may time out, which is another reason for a moment.
    try await eventually("the reason in /ready, ping and doctor", every: 200) {
      let ready = try await observed.page("/ready")
      let others = [try await observed.tool("ping"), try await observed.tool("doctor", "--json")]
      return ready.contains(" 503 ") && (others + [ready]).allSatisfy { $0.contains(reason) }
    }
  }

  @Test(
    "A server that rejects the handshake",
    arguments: [("rename-command HELLO \"\"", "HELLO"), ("databases 2", "out of range")])
  func rejectedHandshake(serverSetting: String, reason: String) async throws {
    try await Topology.withSingle({ $0.extraRedis = [serverSetting] }) { lab in
      let arguments = ["--redis", "\(lab.initialMaster.endpoint)"] + setting("redis.database=5")
      try await ObservedDaemon.with(arguments) { try await Self.expectNotReady($0, reason) }
    }
  }

  @Test(
    "New connections are rejected while the monitor stays connected, until Redis is fixed",
    arguments: [
      (["requirepass", "other", "first"], "WRONGPASS"),
      (["maxclients", "1", "100"], "max number of clients"),
    ])
  func rejectedLater(change: [String], reason: String) async throws {
    let file = try TestDirectory().write("password", "first")
    try await Topology.withSingle({ $0.password = "first" }) { lab in
      let arguments =
        ["--redis", "\(lab.initialMaster.endpoint)"]
        + setting("redis.passwordFile=\(file)")
      try await ObservedDaemon.with(arguments) { observed in
        try await observed.daemon.waitUntilServing()
        let admin = try await LabClient.connect(lab.initialMaster.endpoint)
        try await admin.command("AUTH", "first")
        try await admin.command("CONFIG", "SET", change[0], change[1])
        try await admin.killDataConnections()
        try await Self.expectNotReady(observed, reason)
        try await admin.command("CONFIG", "SET", change[0], change[2])
        try await eventually("readiness") { try await observed.page("/ready").contains(" 200 ") }
        try await observed.daemon.waitForLog("is available again")
      }
    }
  }
}
