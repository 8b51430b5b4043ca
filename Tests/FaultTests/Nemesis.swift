// SPDX-License-Identifier: Apache-2.0
import TestSupport
import ProxyTestKit
import RedisLab
import Testing

/// One mixture of faults. In each round the master is struck, and half of the time something else
/// with it; then all is whole again. Meanwhile one of the two daemons is stopped and restarted.
struct Nemesis: Sendable {
  let seed: UInt64
  private static let rounds = 8

  /// What strikes the master.
  private enum Blow: CaseIterable {
    case planned, killed, frozen, paused, busy, cut, isolated
    /// These need a ``Relay`` in front of each node.
    var needsRelays: Bool { self == .cut || self == .isolated }
  }

  /// What else breaks at about the same time.
  private enum Companion: CaseIterable {
    case sentinelKilled, sentinelFrozen, replicaKilled, replicaFrozen
  }

  func run() async throws {
    var random = SimulationRandom(state: seed)
    let isRelayed = random.chance(50)
    let isPatient = random.chance(30)
    let options = TopologyOptions {
      $0.relayed = isRelayed
      if isPatient { $0.downAfterMilliseconds = 4000 }
      $0.failoverTimeoutMilliseconds = 4000
    }
    let arguments = random.chance(50) ? setting("failover.fastFailover=true") : []
    print("nemesis: HOLDFAST_SEED=\(seed), \(isRelayed ? "relays" : "no relays"), \(arguments)")
    let generator = random
    try await withLab(options, setup: .optedOut, arguments: arguments) { lab, steady in
      try await lab.shortenSentinelTimers()
      let other = try await Daemon.start(for: lab, setup: .optedOut, arguments: arguments)
      try await withDaemon(other) { shaken in
        try await strike(lab, steady, shaken, generator)
      }
    }
  }

  private func strike(
    _ lab: Topology, _ steady: Daemon, _ shaken: Daemon, _ generator: SimulationRandom
  ) async throws {
    var random = generator
    let start = ContinuousClock.now
    let loads = [
      try Load(steady, name: "steady", sessions: 3, counters: 1),
      try Load(shaken, name: "shaken", sessions: 2, counters: 1, mayDaemonEnd: true),
    ]
    let isOver = Flag()
    let shakingSeed = random.next()
    async let shaking: Void = Self.shake(shaken, shakingSeed, until: isOver)
    var excused: [TimeSpan] = []
    let result: Result<Void, any Error>
    do {
      for _ in 0..<Self.rounds {
        excused += try await round(lab, steady, since: start, &random)
        for load in loads { try await load.waitForProgress(50) }
      }
      result = .success(())
    } catch {
      result = .failure(error)
    }
    isOver.set()
    var histories: [History] = []
    for load in loads { histories.append(try await load.stop()) }
    do { try await shaking } catch { Issue.record(error) }
    try result.get()
    let master = try await lab.masterAgreed(with: steady)
    try await shaken.waitUntilServing(master)
    for history in histories {
      history.expectWork(atLeast: 100)
      try await history.verify(
        at: master, excused: excused, mayRefuse: true, longest: .seconds(25))
    }
  }

  /// One blow, and the way back to a whole topology.
  /// - Returns: when acknowledged writes may have been lost: what no replica had received from a
  ///   master that is gone; and, where Sentinel itself was disturbed, all that a node took which
  ///   was master in between.
  private func round(
    _ lab: Topology, _ daemon: Daemon, since start: ContinuousClock.Instant,
    _ random: inout SimulationRandom
  ) async throws -> [TimeSpan] {
    let master = try await lab.masterAgreed(with: daemon)
    let recorder = try await EventRecorder.start(lab)
    defer { recorder.stop() }
    let blow = random.pick(Blow.allCases.filter { lab.options.relayed || !$0.needsRelays })
    let companion = random.chance(50) ? random.pick(Companion.allCases) : nil
    let (first, second) = (random.next(), random.next())
    print("nemesis \(seed): \(blow) \(master)\(companion.map { ", \($0)" } ?? "")")
    let lastReport = try await daemon.switches().last?.number("number") ?? 0
    let begun = ContinuousClock.now
    async let other: Void = Self.strike(companion, lab, master, SimulationRandom(state: second))
    try await Self.strike(blow, lab, master, SimulationRandom(state: first))
    try await other
    let struck = ContinuousClock.now
    try await lab.waitUntilAgreed()
    try await daemon.waitUntilServing(try await lab.currentMaster())
    let lag = RecordedTime.replicationLag
    if companion != nil {
      // A replica that had just restarted, with what it had saved, may be the one promoted; or it
      // is killed as the new master. A thawed replica may copy what a killed master had saved, and
      // be promoted by a second failover. In both cases a report of this round must mention the
      // loss. It need not be the last one, because another failover may follow.
      let reports = try await daemon.switches().filter { $0.number("number") ?? 0 > lastReport }
      let histories = reports.map { $0.text("history") }
      // Stamps can narrow a broken history down to its lost end, whose size is then unknown.
      let isBroken = reports.contains { report in
        let isNarrowed: Bool =
          report.text("history") == "behind" && report.number("possibly-lost-bytes") == nil
        return isNarrowed || report.text("history") == "broken"
      }
      let isOld =
        companion == .replicaKilled && histories.contains { $0 != "continued" }
        || companion == .replicaFrozen && blow == .killed && isBroken
      return [(isOld ? start : begun - lag)...ContinuousClock.now + lag]
    }
    switch blow {
    case .killed, .isolated: return [begun - lag...struck + lag]
    case .planned, .frozen, .paused, .busy, .cut:
      return recorder.furtherFailovers(since: begun)
    }
  }

  private static func strike(
    _ blow: Blow, _ lab: Topology, _ master: Node, _ generator: SimulationRandom
  ) async throws {
    var random = generator
    let milliseconds = random.number(100...3000)
    switch blow {
    case .planned: try? await lab.commandFailover()
    case .killed:
      await master.kill()
      try await lab.waitForPromotion(insteadOf: master)
      try await master.restart()
    case .frozen:
      master.freeze()
      try await Task.sleep(for: .milliseconds(milliseconds))
      master.thaw()
    case .paused:
      try await master.pauseClients(milliseconds: milliseconds, writesOnly: random.chance(50))
      try await Task.sleep(for: .milliseconds(milliseconds))
    case .busy:
      let client = try await LabClient.connect(master.endpoint)
      let script = """
        local function now() local t = redis.call('TIME') return t[1] * 1000 + t[2] / 1000 end
        local stop = now() + \(milliseconds)
        while now() < stop do end
        """
      _ = try await client.command(["EVAL", script, "0"], timeoutMilliseconds: 30_000)
    case .cut:
      lab.cutClients(from: [master])
      try await Task.sleep(for: .milliseconds(milliseconds))
      lab.heal()
    case .isolated:
      lab.partition([master], clients: .others)
      try await lab.waitForPromotion(insteadOf: master)
      lab.heal()
    }
  }

  private static func strike(
    _ companion: Companion?, _ lab: Topology, _ master: Node, _ generator: SimulationRandom
  ) async throws {
    guard let companion else { return }
    var random = generator
    try await Task.sleep(for: .milliseconds(random.number(0...1500)))
    // Longer than two seconds, a sentinel trusts nothing that it sees for the next thirty.
    let pause = Duration.milliseconds(random.number(100...1800))
    let sentinel = random.pick(lab.sentinels)
    let replica = random.pick(lab.nodes.filter { $0 !== master })
    let (node, isKilled) =
      switch companion {
      case .sentinelKilled: (sentinel, true)
      case .sentinelFrozen: (sentinel, false)
      case .replicaKilled: (replica, true)
      case .replicaFrozen: (replica, false)
      }
    if isKilled { await node.kill() } else { node.freeze() }
    try await Task.sleep(for: pause)
    if isKilled { try await node.restart() } else { node.thaw() }
  }

  /// Stops a daemon, kills it and restarts it, again and again.
  private static func shake(_ daemon: Daemon, _ seed: UInt64, until isOver: Flag) async throws {
    var random = SimulationRandom(state: seed)
    while !isOver.isSet {
      try await Task.sleep(for: .milliseconds(random.number(200...3000)))
      switch random.number(0...2) {
      case 0:
        daemon.freeze()
        try await Task.sleep(for: .milliseconds(random.number(50...2500)))
        daemon.thaw()
      case 1: try await daemon.restart(isGraceful: true)
      default: try await daemon.restart(isGraceful: false)
      }
    }
  }
}
