// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

/// Partitions are made by relays that tell who connects.
@Suite("Network partitions", .faultTest)
struct PartitionTests {
  private static let relayed = TopologyOptions.quickToFailOver { $0.relayed = true }

  @Test("Cut off from only the master: requests wait and resume without a failover")
  func fromMaster() async throws {
    let arguments = setting("redis.commandTimeoutMilliseconds=700")
    try await withSharedKeys(.recommended { $0.relayed = true }, arguments: arguments) {
      lab, daemon in
      let master = lab.initialMaster
      let history = try await Load.on(daemon) { load in
        lab.cutClients(from: [master])
        try await daemon.waitForLog("\(master.endpoint)")
        let client = try await daemon.connect()
        try await client.send(["INCR", "mine"])
        try await eventually("the master noticed unreachable") {
          try await daemon.info()["holdfast_state"] != "serving"
        }
        lab.heal()
        let reply = try await client.receive()
        #expect(reply == .integer(1) || reply.errorWord == "UNCERTAIN")
        try await load.waitForProgress()
      }
      history.expectWork()
      try await history.verify(at: master)
      #expect(try await lab.currentMaster() === master)
      #expect(try await daemon.info()["holdfast_generation"] == "1")
    }
  }

  @Test("Cut off from only the master past the deadline: NOMASTER names the node")
  func fromMasterForLong() async throws {
    let arguments = setting(
      "redis.commandTimeoutMilliseconds=500", "failover.waitMilliseconds=1500")
    try await withLab(.recommended { $0.relayed = true }, arguments: arguments) { lab, daemon in
      let master = lab.initialMaster
      let client = try await daemon.connect()
      try await eventually("service") {
        try await client.command("SET", "k", "v") == .simple("OK")
      }
      lab.cutClients(from: [master])
      // The first may have been sent; the second surely was not.
      _ = try await client.command("GET", "k")
      let start = ContinuousClock.now
      let reply = try await client.command("INCR", "n")
      #expect(reply.errorWord == "NOMASTER")
      #expect("\(reply)".contains("\(master.endpoint)"))
      #expect(ContinuousClock.now - start < .seconds(4))
      lab.heal()
      try await eventually("service again") {
        try await client.command("INCR", "n") == .integer(1)
      }
    }
  }

  @Test("Isolated with the master and one sentinel: only writes to that side are lost")
  func minority() async throws {
    try await withLab(Self.relayed, setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      let cut = RecordedTime()
      let switched = RecordedTime()
      let history = try await Load.on(daemon) { load in
        lab.partition([old, lab.sentinels[0]], clients: .side)
        cut.mark()
        // The other side fails over meanwhile; on this one the master goes on.
        try await load.waitForProgress()
        try await eventually("a promotion on the other side") {
          try await lab.master(by: lab.sentinels[1]) !== old
        }
        try await load.waitForProgress()
        lab.heal()
        try await daemon.waitUntilServing(insteadOf: old)
        switched.mark()
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon),
        excused: [cut.time - RecordedTime.replicationLag...switched.time])
    }
  }

  @Test("Isolated with the master: min-replicas-to-write bounds the loss, and later writes wait")
  func minorityWithMinReplicas() async throws {
    let options = TopologyOptions.quickToFailOver {
      $0.relayed = true
      $0.extraRedis = ["min-replicas-to-write 1", "min-replicas-max-lag 2"]
    }
    // Redis refuses until the cut heals; that takes as long as the other side's election, which
    // may need several tries on a busy machine.
    let arguments = setting("failover.waitMilliseconds=60000")
    try await withLab(options, setup: .optedOut, arguments: arguments) { lab, daemon in
      let old = lab.initialMaster
      let (cut, refused) = (RecordedTime(), RecordedTime())
      let (healed, served) = (RecordedTime(), RecordedTime())
      let history = try await Load.on(daemon) { load in
        lab.partition([old, lab.sentinels[0]], clients: .side)
        cut.mark()
        let client = try await daemon.connect()
        try await eventually("NOREPLICAS at the old master") {
          try await old.query(["SET", "probe", "x"]).errorWord == "NOREPLICAS"
        }
        refused.mark()
        try await client.send(["SET", "waits", "v"])
        let promoted = try await eventually("a promotion on the other side") {
          let node = try await lab.master(by: lab.sentinels[1])
          return node === old ? nil : node
        }
        // A replica that still follows the old master would let it take writes again when the cut
        // heals.
        try await eventually("the other replica following") {
          let text = try await promoted.query(["INFO", "replication"]).text ?? ""
          return text.contains("connected_slaves:1")
        }
        healed.mark()
        lab.heal()
        try await daemon.waitUntilServing(promoted)
        served.mark()
        #expect(try await client.receive().text != nil)
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      // Redis recounts its replicas once a second and in whole seconds, so it refuses writes after
      // up to four seconds.
      let delay = refused.time - cut.time
      expectInTime(delay < .seconds(5), "Redis accepted writes for \(delay) without replicas")
      // The last acknowledgements may still be on their way then.
      let counted = cut.time - RecordedTime.replicationLag...refused.time + .milliseconds(500)
      // A replica's words that were under way when the network was cut come with its end, and count
      // again.
      let late = healed.time...served.time
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon), excused: [counted, late],
        longest: .seconds(62))
    }
  }

  @Test("Cut off from two of three sentinels: the third one's report and ROLE are enough")
  func fromMostSentinels() async throws {
    try await withLab(Self.relayed, setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let killed = RecordedTime()
      let history = try await Load.on(daemon) { load in
        lab.cutClients(from: Array(lab.sentinels.dropFirst()))
        try await daemon.waitForLog("sentinel \(lab.sentinels[1].endpoint) is unreachable")
        try await daemon.waitForLog("sentinel \(lab.sentinels[2].endpoint) is unreachable")
        await old.kill()
        killed.mark()
        try await daemon.waitUntilServing(insteadOf: old)
        try await load.waitForProgress()
        lab.heal()
      }
      history.expectWork()
      try await lab.waitUntilAgreed()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon),
        replacing: old, recorder, excused: [killed.lag])
    }
  }

  @Test("Cut off from all sentinels during a failover: requests fail with NOMASTER")
  func fromAllSentinels() async throws {
    try await withLab(Self.relayed, arguments: setting("failover.waitMilliseconds=4000")) {
      lab, daemon in
      let old = lab.initialMaster
      let client = try await daemon.connect()
      #expect(try await client.command("SET", "k", "before") == .simple("OK"))
      #expect(try await old.query(["WAIT", "2", "2000"]) == .integer(2))
      lab.cutClients(from: lab.sentinels)
      try await daemon.waitForLog("sentinel \(lab.sentinels[2].endpoint) is unreachable")
      await old.kill()
      try await lab.waitForPromotion(insteadOf: old)
      // It does not guess: a replica that says master is nobody's word.
      let reply = try await client.command("SET", "k", "after")
      #expect(reply.errorWord == "NOMASTER")
      #expect("\(reply)".contains("no sentinel is reachable"))
      lab.heal()
      try await daemon.waitUntilServing(insteadOf: old)
      #expect(try await client.command("GET", "k") == .text("before"))
      #expect(try await client.command("SET", "k", "after") == .simple("OK"))
    }
  }

  @Test("If the master's host drops all packets, requests continue on the new master")
  func halfOpenMaster() async throws {
    try await withSharedKeys(Self.relayed) { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let history = try await Load.on(daemon) { load in
        old.relay?.mode = .drop
        try await lab.waitForPromotion(insteadOf: old)
        try await daemon.waitUntilServing(insteadOf: old)
        try await load.waitForProgress()
        // What got stuck arrives now, at a node that no longer counts.
        old.relay?.mode = .pass
        try await lab.waitUntilAgreed()
        try await load.waitForProgress()
      }
      history.expectWork()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon),
        replacing: old, recorder)
    }
  }
}
