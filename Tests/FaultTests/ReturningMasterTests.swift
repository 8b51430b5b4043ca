// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

@Suite("A former or restarted master returns", .faultTest)
struct ReturningMasterTests {
  @Test("A replaced master is not used although it restarts with the master role")
  func saysMaster() async throws {
    try await withLab(arguments: setting("failover.repointReplicas=false")) { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let history = try await Load.on(daemon) { load in
        await old.kill()
        try await lab.waitForPromotion(insteadOf: old)
        try await old.restart()
        let sightings = try await Self.watch(old, load)
        #expect(sightings > 0, "it never said master: this proves nothing")
      }
      history.expectWork()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon),
        replacing: old, recorder)
    }
  }

  /// How often it said master until it was demoted (or long enough), while nothing was written
  /// there.
  private static func watch(_ old: Node, _ load: Load) async throws -> Int {
    let client = try await LabClient.connect(old.endpoint)
    var sightings = 0
    let end = ContinuousClock.now + .seconds(4)
    while ContinuousClock.now < end {
      // In one go: as a replica it executes what its master did. Sentinel closes this connection
      // when it demotes.
      let asked = try? await client.pipeline([
        ["MULTI"], ["ROLE"], ["INFO", "commandstats"], ["EXEC"],
      ])
      guard let replies = asked else { break }
      let parts = replies.last?.elements ?? []
      guard parts.first?.elements?.first == .text("master") else { break }
      sightings += 1
      let stats = parts.last?.text ?? ""
      for name in ["setex", "incr", "rpush", "get"] {
        #expect(!stats.contains("cmdstat_\(name):"), "\(name) was sent to the old master")
      }
      try await load.waitForProgress(20)
    }
    return sightings
  }

  /// It is about to be replaced, or not: nobody knows yet.
  @Test("A master that restarts with its data right at +sdown loses no later write")
  func atSubjectivelyDown() async throws {
    try await withLab(.quickToFailOver { $0.appendOnly = true }, setup: .optedOut) {
      lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let killed = RecordedTime()
      let history = try await Load.on(daemon) { load in
        await old.kill()
        killed.mark()
        try await recorder.wait(for: "+sdown")
        try await old.restart()
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
        try await load.waitForProgress()
      }
      history.expectWork()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon),
        replacing: old, recorder, excused: [killed.lag])
    }
  }

  @Test("A master that restarts empty before +sdown stays in use")
  func emptyBeforeSubjectivelyDown() async throws {
    let options = TopologyOptions { $0.downAfterMilliseconds = 5000 }
    try await withLab(options, setup: .optedOut) { lab, daemon in
      let master = lab.initialMaster
      let start = RecordedTime()
      let emptied = RecordedTime()
      let history = try await Load.on(daemon) { load in
        try await master.restart(empty: true)
        emptied.mark()
        try await load.waitForProgress()
      }
      history.expectWork()
      // All that it held is gone, by no failover.
      try await history.verify(at: master, excused: [start.to(emptied)])
      #expect(try await lab.currentMaster() === master)
      #expect(try await daemon.info()["holdfast_generation"] == "2")
    }
  }

  @Test("A failback to the first master starts a new generation and loses no write")
  func failback() async throws {
    let options = TopologyOptions.recommended { $0.replicas = 1 }
    try await withLab(options) { lab, daemon in
      let (first, second) = (lab.nodes[0], lab.nodes[1])
      try await lab.shortenSentinelTimers()
      let history = try await Load.on(daemon) { load in
        try await lab.commandFailover()
        try await daemon.waitUntilServing(second)
        try await lab.waitUntilAgreed()
        try await load.waitForProgress()
        try await lab.commandFailoverWhenAllowed()
        try await daemon.waitUntilServing(first)
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      try await history.verify(at: first)
      #expect(try await daemon.info()["holdfast_generation"] == "3")
    }
  }
}
