// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

@Suite("Operators do things behind Sentinel's back", .faultTest)
struct OperatorFaultTests {
  @Test("After FAILOVER on the master itself, writes wait for Sentinel and none is lost")
  func bareFailover() async throws {
    // Sentinel takes a master that says "slave" for down after this and twice its info period.
    let arguments = setting("failover.waitMilliseconds=30000")
    try await withLab(.quickToFailOver(), setup: .optedOut, arguments: arguments) {
      lab, daemon in
      let old = lab.initialMaster
      try await lab.shortenSentinelTimers()
      let history = try await Load.on(daemon) { load in
        let target = lab.nodes[1]
        let reply = try await old.query(["FAILOVER", "TO", "127.0.0.1", "\(target.port)"])
        try #require(reply == .simple("OK"))
        try await eventually("the old master's end") {
          try await old.query(["ROLE"]).elements?.first == .text("slave")
        }
        try await lab.waitForPromotion(insteadOf: old)
        try await daemon.waitUntilServing(insteadOf: old)
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon), longest: .seconds(30))
    }
  }

  @Test("CLIENT PAUSE WRITE for a second: requests wait for it, nobody fails over")
  func pauseShort() async throws {
    let options = TopologyOptions { $0.downAfterMilliseconds = 10_000 }
    try await withLab(options) { lab, daemon in
      let master = lab.initialMaster
      let history = try await Load.on(daemon) { load in
        let client = try await daemon.connect()
        let start = ContinuousClock.now
        try await master.pauseClients(milliseconds: 1000, writesOnly: true)
        #expect(try await client.command("INCR", "mine") == .integer(1))
        #expect(ContinuousClock.now - start > .milliseconds(500))
        try await load.waitForProgress()
      }
      history.expectWork()
      try await history.verify(at: master)
      #expect(history.uncertain == 0)
      #expect(try await daemon.info()["holdfast_generation"] == "1")
    }
  }

  @Test("No write is lost if CLIENT PAUSE WRITE makes Sentinel replace a live master")
  func pauseLong() async throws {
    try await withLab(.quickToFailOver(), setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let history = try await Load.on(daemon) { load in
        // After a split vote, the sentinels would not try again before the pause ends.
        try await eventually("a promotion during the pause") { () -> Bool in
          // The sentinels' own PUBLISH hangs, and every PING behind it.
          try await old.pauseClients(milliseconds: 6000, writesOnly: true)
          return (try? await recorder.wait(for: "+promoted-slave", timeoutMilliseconds: 15_000))
            != nil
        }
        try await recorder.wait(for: "+odown")
        try await daemon.waitUntilServing(insteadOf: old)
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon), replacing: old, recorder)
    }
  }

  @Test("The only replica is down for maintenance, and the master pauses: requests wait for it")
  func pauseWithoutReplica() async throws {
    let options = TopologyOptions {
      $0.replicas = 1
      $0.downAfterMilliseconds = 30_000
    }
    try await withLab(options) { lab, daemon in
      let master = lab.initialMaster
      let history = try await Load.on(daemon) { load in
        await lab.nodes[1].kill()
        try await load.waitForProgress()
        master.freeze()
        try await Task.sleep(for: .seconds(4))
        master.thaw()
        try await load.waitForProgress()
      }
      history.expectWork()
      #expect(history.errorCounts["NOMASTER"] == nil, "\(history.errorCounts)")
      try await history.verify(at: master)
      try await eventually("a report of how long requests waited") {
        try await daemon.failovers().contains {
          $0.text("kind") == "outage" && $0.number("wait-max-ms") ?? 0 >= 3000
        }
      }
    }
  }

  @Test("With all replicas at priority 0, requests fail early until the master returns")
  func nobodyToPromote() async throws {
    let options = TopologyOptions.quickToFailOver {
      $0.appendOnly = true
      $0.failoverTimeoutMilliseconds = 2000
      $0.extraRedis = ["replica-priority 0"]
    }
    try await withLab(options, setup: .optedOut) { lab, daemon in
      let master = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let client = try await daemon.connect()
      #expect(try await client.command("SET", "k", "v") == .simple("OK"))
      // A commanded one is refused before it begins: no write waits.
      let refused = try await lab.sentinels[0].query(["SENTINEL", "FAILOVER", "mymaster"])
      #expect(refused.errorWord == "NOGOODSLAVE")
      #expect(try await client.command("INCR", "n") == .integer(1))

      await master.kill()
      let start = ContinuousClock.now
      let reply = try await client.command("GET", "k")
      #expect(ContinuousClock.now - start < .seconds(10))
      #expect(reply.errorWord == "NOMASTER", "\(reply)")
      let reasons = ["no-good-slave", "no replica can be promoted"]
      #expect(reasons.contains { "\(reply)".contains($0) }, "\(reply)")
      try await recorder.wait(for: "-failover-abort-no-good-slave")

      try await master.restart()
      try await daemon.waitUntilServing(master)
      #expect(try await client.command("GET", "k") == .text("v"))
      #expect(try await client.command("INCR", "n") == .integer(2))
      #expect(!recorder.events.contains { $0.channel == "+switch-master" })
    }
  }
}
