// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

@Suite("Async and replicated durability", .faultTest)
struct DurabilityTests {
  /// Sentinels must not take the frozen replicas for dead: then nobody could be promoted.
  private static let options = TopologyOptions {
    $0.downAfterMilliseconds = 2500
    $0.failoverTimeoutMilliseconds = 2000
  }

  @Test("Async durability loses acknowledged writes if the master dies with frozen replicas")
  func asyncLoses() async throws {
    try await withLab(Self.options, setup: .optedOut) { lab, daemon in
      let frozen = RecordedTime()
      let killed = RecordedTime()
      let history = try await Load.on(daemon) { load in
        try await Self.killBehindFrozenReplicas(lab, frozen, killed)
        try await daemon.waitUntilServing(insteadOf: lab.initialMaster)
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      let master = try await lab.masterAgreed(with: daemon)
      #expect(try await history.lostWrites(at: master).count > 0, "this proves nothing")
      try await history.verify(
        at: master, excused: [frozen.time - RecordedTime.replicationLag...killed.time])
    }
  }

  @Test("Replicated durability loses no acknowledged write in a crash with frozen replicas")
  func replicatedLosesNothing() async throws {
    let arguments = setting(
      "durability.mode=replicated", "durability.timeoutMilliseconds=300")
    try await withLab(Self.options, setup: .optedOut, arguments: arguments) { lab, daemon in
      let old = lab.initialMaster
      let frozen = RecordedTime()
      let killed = RecordedTime()
      let history = try await Load.on(daemon) { load in
        try await Self.killBehindFrozenReplicas(lab, frozen, killed)
        try await daemon.waitUntilServing(insteadOf: old)
        // "All" counts the dead one too, which sentinels may promote once it is back.
        try await old.restart()
        try await lab.waitUntilAgreed()
        try await load.waitForProgress()
      }
      history.expectWork()
      #expect(history.errorCounts["UNREPLICATED"] ?? 0 > 0)
      #expect(
        history.writes.allSatisfy {
          !(frozen.time + .milliseconds(100)...killed.time ~= $0.acknowledged)
        },
        "acknowledged while no replica could have it")
      try await history.verify(at: try await lab.masterAgreed(with: daemon), mayLackReplicas: true)
    }
  }

  @Test("A planned failover with replicas: all is a pause: no write answers UNREPLICATED")
  func plannedFailoverIsAPause() async throws {
    try await withLab(setup: .optedOut, arguments: setting("durability.mode=replicated")) {
      lab, daemon in
      let old = lab.initialMaster
      let history = try await Load.on(daemon) { load in
        try await lab.commandFailover()
        try await daemon.waitUntilServing(insteadOf: old)
        try await load.waitForProgress()
        // The old master is a replica only then, and counts from there on.
        try await lab.waitUntilAgreed()
        try await load.waitForProgress()
      }
      history.expectWork()
      #expect(history.errorCounts["UNREPLICATED"] == nil)
      try await history.verify(at: try await lab.masterAgreed(with: daemon))
    }
  }

  @Test("Writes fail by their deadline in a switchover to frozen replicas")
  func frozenReplicas() async throws {
    let options = TopologyOptions {
      $0.downAfterMilliseconds = 30_000
      $0.failoverTimeoutMilliseconds = 60_000
    }
    try await withLab(
      options, setup: .optedOut, arguments: setting("failover.waitMilliseconds=3000")
    ) {
      lab, daemon in
      let old = lab.initialMaster
      try await daemon.waitUntilServing(old)
      let (before, after) = (try await daemon.connect(), try await daemon.connect())
      for replica in lab.nodes.dropFirst() { replica.freeze() }
      // The master answers once writes wait already.
      old.freeze()
      try await before.send(["SET", "before", "v"])
      try await lab.commandFailover()
      try await daemon.waitForLog("writes paused")
      old.thaw()
      try await after.send(["SET", "after", "v"])
      let (held, waiting) = try await (
        before.receive(timeoutMilliseconds: 10_000), after.receive(timeoutMilliseconds: 10_000)
      )
      // Nothing was executed where writes waited before the daemon had sent this one.
      #expect(["UNCERTAIN", "NOMASTER"].contains(held.errorWord), "\(held)")
      #expect(waiting.errorWord == "NOMASTER", "\(waiting)")
      #expect(try await after.command("GET", "after") == .null, "reads go on")
      for replica in lab.nodes.dropFirst() { replica.thaw() }
      try await daemon.waitUntilServing(insteadOf: old)
      #expect(try await after.command("SET", "after", "w") == .simple("OK"))
    }
  }

  /// Frozen for a second under load.
  private static func killBehindFrozenReplicas(
    _ lab: Topology, _ frozen: RecordedTime, _ killed: RecordedTime
  ) async throws {
    let replicas = lab.nodes.dropFirst()
    for replica in replicas { replica.freeze() }
    frozen.mark()
    try await lab.initialMaster.fillReplicationSockets()
    try await eventually("a second of writes", every: 10) {
      ContinuousClock.now - frozen.time >= .seconds(1)
    }
    await lab.initialMaster.kill()
    killed.mark()
    for replica in replicas { replica.thaw() }
  }

  @Test("HOLDFAST.DURABILITY is per connection, and WAIT returns the actual replica count")
  func perConnection() async throws {
    let options = TopologyOptions { $0.downAfterMilliseconds = 30_000 }
    try await withLab(options, setup: .optedOut) { lab, daemon in
      let master = lab.initialMaster
      let plain = try await daemon.connect()
      let sure = try await daemon.connect()
      #expect(try await plain.command("HOLDFAST.DURABILITY") == .text("ASYNC"))
      try await Self.choose(sure, "REPLICATED REPLICAS ALL TIMEOUT 5000")
      #expect(try await plain.command("HOLDFAST.DURABILITY") == .text("ASYNC"))
      for wrong in ["REPLICATED REPLICAS 0", "REPLICATED TIMEOUT", "SURELY", "ASYNC TIMEOUT 3"] {
        let reply = try await sure.command(Self.durability(wrong))
        #expect(reply.errorWord == "ERR" && "\(reply)".contains("HOLDFAST.DURABILITY ASYNC"))
      }
      #expect(try await sure.command("SET", "k", "both") == .simple("OK"))
      #expect(try await plain.command("SET", "p", "1") == .simple("OK"))
      #expect(try await plain.command("WAIT", "2", "2000") == .integer(2))

      lab.nodes[1].freeze()
      try await Self.choose(sure, "REPLICATED REPLICAS ALL TIMEOUT 400")
      try await Self.expectOneReplica(plain, sure, master)
      lab.nodes[1].thaw()
      try await Self.choose(sure, "REPLICATED REPLICAS ALL TIMEOUT 5000")
      #expect(try await sure.command("SET", "k", "again both") == .simple("OK"))
      #expect(try await plain.command("WAIT", "2", "5000") == .integer(2))
      for node in lab.nodes {
        #expect(try await node.query(["GET", "k"]) == .text("again both"))
      }
    }
  }

  /// One of the two replicas has nothing.
  private static func expectOneReplica(
    _ plain: LabClient, _ sure: LabClient, _ master: Node
  ) async throws {
    #expect(try await plain.command("SET", "p", "2") == .simple("OK"))
    let start = ContinuousClock.now
    #expect(try await plain.command("WAIT", "2", "300") == .integer(1))
    #expect(ContinuousClock.now - start >= .milliseconds(290))
    #expect(try await plain.command("WAIT", "1", "2000") == .integer(1))

    let refused = try await sure.command("SET", "k", "one")
    #expect(refused.errorWord == "UNREPLICATED" && "\(refused)".contains("(1 confirmed)"))
    #expect(try await master.query(["GET", "k"]) == .text("one"))
    // Reads wait for nobody.
    #expect(try await sure.command("GET", "k") == .text("one"))
    let transaction = try await sure.pipeline([["MULTI"], ["INCR", "n"], ["EXEC"]])
    #expect(transaction.last?.errorWord == "UNREPLICATED")
    #expect(try await master.query(["GET", "n"]) == .text("1"))
    try await choose(sure, "REPLICATED REPLICAS 1 TIMEOUT 5000")
    #expect(try await sure.command("SET", "k", "one is enough") == .simple("OK"))
    try await choose(sure, "ASYNC")
    #expect(try await sure.command("SET", "k", "none needed") == .simple("OK"))
  }

  private static func choose(_ client: LabClient, _ durability: String) async throws {
    #expect(try await client.command(self.durability(durability)) == .text(durability))
  }

  private static func durability(_ words: String) -> [String] {
    ["HOLDFAST.DURABILITY"] + words.split(separator: " ").map(String.init)
  }

  @Test("WAIT returns 0 after a failover for writes that the old master acknowledged")
  func waitAcrossFailover() async throws {
    try await withLab(setup: .withoutDurability) { lab, daemon in
      let client = try await daemon.connect()
      #expect(try await client.command("SET", "k", "v") == .simple("OK"))
      #expect(try await client.command("WAIT", "2", "2000") == .integer(2))
      await lab.initialMaster.kill()
      try await daemon.waitUntilServing(insteadOf: lab.initialMaster)
      #expect(try await client.command("WAIT", "1", "1000") == .integer(0))
      try await lab.waitForPromotion(insteadOf: lab.initialMaster)
      try await lab.waitUntilAgreed()
      #expect(try await client.command("SET", "k", "w") == .simple("OK"))
      #expect(try await client.command("WAIT", "1", "5000") == .integer(1))
    }
  }
}
