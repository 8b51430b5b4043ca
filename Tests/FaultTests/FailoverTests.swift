// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("The master dies, freezes, moves or restarts under load", .faultTest)
struct FailoverTests {
  @Test(
    "kill -9: a pause, no error; the old master's return changes nothing")
  func kill() async throws {
    try await withSharedKeys { lab, daemon in
      try await lab.killMasterUnderLoad(daemon) { old, load in
        // It says that it is master until the sentinels demote it, and nobody may write there.
        try await old.restart()
        try await lab.waitUntilAgreed()
        try await load.waitForProgress()
      }
    }
  }

  @Test("SIGSTOP, promotion, SIGCONT: nothing acknowledged is lost")
  func freeze() async throws {
    try await withSharedKeys { lab, daemon in try await lab.freezeMasterUnderLoad(daemon) }
  }

  @Test("SENTINEL FAILOVER: no error, nothing lost")
  func planned() async throws {
    try await withSharedKeys { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      try await lab.shortenSentinelTimers()
      let history = try await Load.on(daemon) { load in
        try await lab.commandFailover()
        try await daemon.waitUntilServing(insteadOf: old)
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon), replacing: old, recorder)
    }
  }

  /// `Tests/run servers` has such a Valkey.
  @Test(
    "SENTINEL FAILOVER COORDINATED (Valkey 9) causes no error and loses no write",
    .runs(
      in: "servers suite", if: (try? RedisServer.find())?.executable.contains("valkey-9") ?? false))
  func plannedCoordinated() async throws {
    try await withLab(setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      let history = try await Load.on(daemon) { load in
        let reply = try await lab.sentinels[0].query([
          "SENTINEL", "FAILOVER", lab.options.masterName, "COORDINATED",
        ])
        #expect(reply == .simple("OK"))
        try await daemon.waitUntilServing(insteadOf: old)
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      try await history.verify(at: try await lab.masterAgreed(with: daemon))
    }
  }

  @Test("A daemon that stalls during a failover verifies the master before sending requests")
  func daemonStopped() async throws {
    try await withLab(setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let history = try await Load.on(daemon) { load in
        daemon.freeze()
        let frozen = ContinuousClock.now
        try await lab.commandFailover()
        // The old master says that it is one for ten seconds more.
        try await lab.waitForPromotion(insteadOf: old)
        // Half a second is usual on a busy host, and not noticed (`LinkEvent`).
        try await Task.sleep(until: frozen + .milliseconds(800), clock: .continuous)
        daemon.thaw()
        try await daemon.waitUntilServing(insteadOf: old)
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      #expect(daemon.log.contains("was stalled"))
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon), replacing: old, recorder)
    }
  }

  @Test("An idle daemon that stalls during a failover writes to the new master")
  func idleDaemonStopped() async throws {
    try await withLab(setup: .optedOut) { lab, daemon in
      try await lab.shortenSentinelTimers()
      let client = try await daemon.connect()
      for round in 1...(TestRun.isLong ? 3 : 1) {
        let old = try await lab.masterAgreed(with: daemon)
        // It wakes each 100 ms for a while, then every two seconds.
        try await Task.sleep(for: .milliseconds(2500))
        daemon.freeze()
        let frozen = ContinuousClock.now
        try await lab.commandFailover()
        try await lab.waitForPromotion(insteadOf: old)
        try await client.send(["SET", "k", "\(round)"])
        // Short enough not to be told from a quiet time.
        try await Task.sleep(until: frozen + .milliseconds(600), clock: .continuous)
        daemon.thaw()
        #expect(try await client.receive() == .simple("OK"))
        try await lab.waitUntilAgreed()
        let master = try await lab.masterAgreed(with: daemon)
        #expect(try await master.query(["GET", "k"]) == .text("\(round)"))
      }
    }
  }

  @Test("A freeze shorter than down-after-milliseconds only delays requests")
  func shortFreeze() async throws {
    let options = TopologyOptions { $0.downAfterMilliseconds = 10_000 }
    try await withLab(options) { lab, daemon in
      let history = try await Load.on(daemon) { load in
        let client = try await daemon.connect()
        lab.initialMaster.freeze()
        try await client.send(["INCR", "once"])
        await #expect(throws: LabError.self) {
          try await client.receive(timeoutMilliseconds: 700)
        }
        lab.initialMaster.thaw()
        #expect(try await client.receive() == .integer(1))
      }
      history.expectWork()
      #expect(history.counters.values.allSatisfy { $0.uncertain == 0 })
      try await history.verify(at: lab.initialMaster)
    }
  }

  @Test("Without fast failover, a restarted master is used again, even if it is empty")
  func restart() async throws {
    let options = TopologyOptions {
      $0.downAfterMilliseconds = 10_000
      $0.appendOnly = true
    }
    try await withLab(options, setup: .optedOut) { lab, daemon in
      let master = lab.initialMaster
      try await daemon.waitUntilServing(master)
      let before = try await daemon.info()["holdfast_generation"]
      let history = try await Load.on(daemon) { load in
        try await master.restart()
        try await load.waitForProgress()
      }
      history.expectWork()
      try await history.verify(at: master)
      let after = try await daemon.info()["holdfast_generation"]
      #expect(before == "1" && after == "2")

      // As if its disk was lost: what it held is gone, as no failover came; nothing fails.
      let client = try await daemon.connect()
      #expect(try await client.command("SET", "kept", "no") == .simple("OK"))
      try await master.restart(empty: true)
      try await eventually("the third generation") {
        try await daemon.info()["holdfast_generation"] == "3"
      }
      #expect(try await client.command("GET", "kept") == .null)
      #expect(try await client.command("SET", "new", "yes") == .simple("OK"))
      #expect(try await master.query(["GET", "new"]) == .text("yes"))
      try await lab.waitUntilAgreed()
      #expect(try await lab.currentMaster() === master)
    }
  }

  @Test("Data survives if the old master restarts empty right after a promotion")
  func emptyAfterPromotion() async throws {
    try await withSharedKeys { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let history = try await Load.on(daemon) { load in
        await old.kill()
        try await lab.waitForPromotion(insteadOf: old)
        // At once, so that sentinels and daemon see two masters.
        try await old.restart(empty: true)
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon),
        replacing: old, recorder)
    }
  }
}
