// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Outages heal by themselves, once their cause is gone", .faultTest)
struct SelfRecoveryTests {
  private static let secret = "healing-secret"
  private static let user = ["ACL", "SETUSER", "app", "on", ">\(secret)", "~*", "&*", "+@all"]

  /// A request that waits for as long as it takes, and its reply.
  private func waiting(_ daemon: Daemon) async throws -> LabClient {
    let client = try await daemon.connect()
    try await client.send(["SET", "k", "v"])
    return client
  }

  private func reason(_ daemon: Daemon) async throws -> String {
    let client = try await daemon.connect()
    return try await client.command("HOLDFAST.STATUS").dictionary?["reason"]?.text ?? ""
  }

  @Test("Redis refuses the credentials until its user is made")
  func refusedAtRedis() async throws {
    try await withDirectory { folder in
      let file = try folder.write("password", Self.secret)
      try await Topology.with(.recommended()) { lab in
        let daemon = try await Daemon.start(
          for: lab,
          arguments: setting(
            "redis.username=app", "redis.passwordFile=\(file)", "failover.waitMilliseconds=60000"))
        try await withDaemon(daemon) { daemon in
          let client = try await waiting(daemon)
          try await eventually("the reason") {
            let reason = try await self.reason(daemon)
            return reason.contains("\(lab.initialMaster.endpoint)") && reason.contains("WRONGPASS")
          }
          // Long enough for the refusal to be remembered more than once.
          try await Task.sleep(for: .seconds(6))
          for node in lab.nodes { try await node.query(Self.user) }
          #expect(try await client.receive() == .simple("OK"))
        }
      }
    }
  }

  @Test("The sentinels refuse the credentials until their user is made")
  func refusedAtSentinels() async throws {
    try await withDirectory { folder in
      let file = try folder.write("password", Self.secret)
      try await Topology.with(.recommended()) { lab in
        let daemon = try await Daemon.start(
          for: lab,
          arguments: setting(
            "sentinel.username=app", "sentinel.passwordFile=\(file)",
            "failover.waitMilliseconds=60000"))
        try await withDaemon(daemon) { daemon in
          let client = try await waiting(daemon)
          try await eventually("the reason") {
            let reason = try await self.reason(daemon)
            return reason.contains("no sentinel is reachable (all 3: ")
              && reason.contains("WRONGPASS")
          }
          try await Task.sleep(for: .seconds(6))
          for sentinel in lab.sentinels { try await sentinel.query(Self.user) }
          #expect(try await client.receive() == .simple("OK"))
        }
      }
    }
  }

  @Test("ACLs are not replicated: the promoted node refuses the credentials, and is named")
  func refusedAtThePromotedNode() async throws {
    try await withDirectory { folder in
      let file = try folder.write("password", Self.secret)
      try await Topology.with(.quickToFailOver()) { lab in
        let old = lab.initialMaster
        try await old.query(Self.user)
        let daemon = try await Daemon.start(
          for: lab,
          arguments: setting(
            "redis.username=app", "redis.passwordFile=\(file)", "failover.waitMilliseconds=90000"))
        try await withDaemon(daemon) { daemon in
          try await daemon.waitUntilServing(old)
          await old.kill()
          let promoted = try await lab.waitForPromotion(insteadOf: old)
          let client = try await waiting(daemon)
          try await eventually("the reason") {
            let reason = try await self.reason(daemon)
            return reason.contains("\(promoted.endpoint)") && reason.contains("WRONGPASS")
          }
          for node in lab.nodes where node.isRunning { try await node.query(Self.user) }
          #expect(try await client.receive() == .simple("OK"))
        }
      }
    }
  }

  @Test("A first password: the daemon has it before Redis and the sentinels do")
  func firstPassword() async throws {
    try await withDirectory { folder in
      let file = try folder.write("password", Self.secret)
      try await Topology.with(.recommended()) { lab in
        let daemon = try await Daemon.start(
          for: lab,
          arguments: setting("redis.passwordFile=\(file)", "sentinel.passwordFile=\(file)"))
        try await withDaemon(daemon) { daemon in
          let master = lab.initialMaster
          try await daemon.waitUntilServing(master)
          let history = try await Load.on(daemon, sessions: 2, counters: 0, lists: 0) { load in
            let admin = try await LabClient.connect(master.endpoint)
            try await admin.command("CONFIG", "SET", "requirepass", Self.secret)
            try await admin.command("AUTH", Self.secret)
            try await admin.command("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
            try await load.waitForProgress()
            try await admin.command("CONFIG", "SET", "requirepass", "")
          }
          #expect(history.errors == [] && history.errorCounts.isEmpty)
        }
      }
    }
  }

  @Test("All processes of Redis and Sentinel are down for four seconds")
  func everythingDown() async throws {
    let options = TopologyOptions {
      $0.appendOnly = true
      $0.downAfterMilliseconds = 5000
    }
    try await withLab(options, setup: .optedOut) { lab, daemon in
      let all = lab.nodes + lab.sentinels
      let history = try await Load.on(daemon, lists: 0) { load in
        for process in all { process.killNow() }
        try await Task.sleep(for: .seconds(4))
        try await withThrowingTaskGroup(of: Void.self) { group in
          for process in all { group.addWatchedTask { try await process.restart() } }
          try await group.waitForAll()
        }
        try await load.waitForProgress()
      }
      Self.expectOnlyUncertain(history)
      try await history.verify(at: lab.initialMaster)
    }
  }

  @Test("This host alone is cut off for 3.2 seconds")
  func cutOff() async throws {
    try await withLab(.recommended { $0.relayed = true }) { lab, daemon in
      let history = try await Load.on(daemon, lists: 0) { load in
        lab.cutClients(from: lab.nodes + lab.sentinels)
        // One that comes when the others have been waiting for long is told nothing else.
        try await Task.sleep(for: .milliseconds(2700))
        let late = try await self.waiting(daemon)
        try await Task.sleep(for: .milliseconds(500))
        lab.heal()
        #expect(try await late.receive() == .simple("OK"))
        try await load.waitForProgress()
      }
      Self.expectOnlyUncertain(history)
      try await history.verify(at: lab.initialMaster)
    }
  }

  @Test("The daemon starts before the network is up")
  func bootBeforeTheNetwork() async throws {
    try await Topology.with(.recommended { $0.relayed = true }) { lab in
      for node in lab.nodes + lab.sentinels { node.relay?.mode = .refuse }
      try await withDaemon(try await Daemon.start(for: lab)) { daemon in
        let client = try await waiting(daemon)
        try await eventually("the reason") {
          try await self.reason(daemon).contains("no sentinel is reachable")
        }
        try await Task.sleep(for: .seconds(3))
        for node in lab.nodes + lab.sentinels { node.relay?.mode = .pass }
        #expect(try await client.receive() == .simple("OK"))
      }
    }
  }

  private static func expectOnlyUncertain(_ history: History) {
    history.expectWork()
    #expect(history.errors == [] && history.wrongReads.isEmpty)
    #expect(Set(history.errorCounts.keys).isSubset(of: ["UNCERTAIN"]), "\(history.errorCounts)")
  }
}
