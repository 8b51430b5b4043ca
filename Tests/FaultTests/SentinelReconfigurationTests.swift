// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Reconfigured and replaced sentinels", .faultTest)
struct SentinelReconfigurationTests {
  @Test("SENTINEL REMOVE and MONITOR on one sentinel change nothing")
  func one() async throws {
    try await withLab { lab, daemon in
      let history = try await Load.on(daemon) { load in
        try await Self.remove([lab.sentinels[0]])
        try await load.waitForProgress()
        try await Self.monitor(lab.initialMaster, by: [lab.sentinels[0]])
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      try await history.verify(at: lab.initialMaster)
      #expect(history.uncertain == 0)
      #expect(try await daemon.info()["holdfast_generation"] == "1")
    }
  }

  @Test("A manual change of master is followed after all sentinels reset their epochs")
  func all() async throws {
    try await withLab(setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      try await lab.shortenSentinelTimers()
      // Its first generation is to be the first master's.
      try await daemon.waitUntilServing(old)
      try await lab.commandFailover()
      let promoted = try await lab.waitForPromotion(insteadOf: old)
      try await daemon.waitUntilServing(promoted)
      try await lab.waitUntilAgreed()
      let moving = RecordedTime()
      let moved = RecordedTime()
      let history = try await Load.on(daemon) { load in
        try await Self.remove(lab.sentinels)
        try await load.waitForProgress()
        try await Self.monitor(promoted, by: lab.sentinels)
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
        #expect(try await daemon.info()["holdfast_generation"] == "2")

        // Ours is the highest epoch that the sentinels ever had; theirs is 0 now.
        let next = lab.nodes[promoted === lab.nodes[1] ? 2 : 1]
        try await Self.remove(lab.sentinels)
        moving.mark()
        try await next.query(["REPLICAOF", "NO", "ONE"])
        for node in lab.nodes where node !== next {
          try await node.query(["REPLICAOF", "127.0.0.1", "\(next.port)"])
        }
        moved.mark()
        try await Self.monitor(next, by: lab.sentinels)
        try await daemon.waitUntilServing(next)
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon),
        // A reply may reach its worker a moment after the node is none's master any more.
        excused: [moving.time - RecordedTime.replicationLag...(moved.time + .milliseconds(200))])
      #expect(try await daemon.info()["holdfast_generation"] == "3")
    }
  }

  /// Sentinel never forgets who is gone, and a majority is counted of all that it knows.
  @Test(
    "A crash only pauses requests after one or all sentinels were replaced",
    arguments: TestRun.cases([3], long: [1]))
  func replaced(count: Int) async throws {
    let options = TopologyOptions { $0.downAfterMilliseconds = Self.timeoutMilliseconds }
    try await withLab(options, setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      try await Self.withSpares(count) { spares in
        let killed = RecordedTime()
        let history = try await Load.on(daemon) { load in
          let left = try await Self.replace(
            lab.sentinels.suffix(count), of: lab, by: spares, seenBy: daemon)
          try await load.waitForProgress()
          for process in [old, left[0]] { process.killNow() }
          killed.mark()
          try await daemon.waitUntilServing(insteadOf: old)
          try await load.waitForProgress()
        }
        history.expectWork()
        #expect(history.errorCounts["NOMASTER"] == nil, "\(history.errorCounts)")
        let master = try await eventually("a sentinel that names another master") {
          let named = try await lab.master(by: spares[count - 1])
          return named === old ? nil : named
        }
        try await daemon.waitUntilServing(master)
        try await history.verify(at: master, excused: [killed.lag])
      }
    }
  }

  private static let timeoutMilliseconds = 3000

  /// As an operator does it: the new ones first, then each is told to forget the dead. The old ones
  /// live until the daemon has heard of the new ones from them.
  /// - Returns: the sentinels of now, the new ones last.
  private static func replace(
    _ dead: ArraySlice<Node>, of lab: Topology, by spares: [Node], seenBy daemon: Daemon
  ) async throws -> [Node] {
    let left = lab.sentinels.dropLast(dead.count) + spares
    try await remove(spares)
    try await monitor(
      lab.initialMaster, by: spares, downAfterMilliseconds: timeoutMilliseconds)
    let client = try await daemon.connect()
    let known = "holdfast_sentinels_reachable \(lab.sentinels.count + spares.count)\n"
    try await eventually("the daemon asking the new sentinels too") {
      try await client.command("HOLDFAST.METRICS").text?.contains(known) ?? false
    }
    for sentinel in dead { await sentinel.kill() }
    for sentinel in left {
      try await sentinel.query(["SENTINEL", "RESET", "mymaster"])
      try await eventually("\(sentinel) knowing two others and both replicas") {
        let fields = try await sentinel.query(["SENTINEL", "MASTER", "mymaster"]).dictionary
        return fields?["num-other-sentinels"]?.text == "2" && fields?["num-slaves"]?.text == "2"
      }
    }
    return Array(left)
  }

  /// Sentinels that are of no use yet.
  private static func withSpares(
    _ count: Int, _ body: @Sendable ([Node]) async throws -> Void
  ) async throws {
    let alone = TopologyOptions {
      $0.replicas = 0
      $0.sentinels = count
    }
    let spares = try await Topology.start(alone)
    let result: Result<Void, any Error>
    do {
      result = .success(try await body(spares.sentinels))
    } catch {
      result = .failure(error)
    }
    await spares.stop()
    try result.get()
  }

  private static func remove(_ sentinels: [Node]) async throws {
    for sentinel in sentinels {
      #expect(try await sentinel.query(["SENTINEL", "REMOVE", "mymaster"]) == .simple("OK"))
    }
  }

  private static func monitor(
    _ master: Node, by sentinels: [Node],
    downAfterMilliseconds: Int = TopologyOptions.downAfterMillisecondsMin
  ) async throws {
    for sentinel in sentinels {
      let reply = try await sentinel.query(
        ["SENTINEL", "MONITOR", "mymaster", "127.0.0.1", "\(master.port)", "2"])
      #expect(reply == .simple("OK"))
      try await sentinel.query(
        ["SENTINEL", "SET", "mymaster", "down-after-milliseconds", "\(downAfterMilliseconds)"])
      try await sentinel.query(["SENTINEL", "SET", "mymaster", "failover-timeout", "5000"])
    }
  }
}
