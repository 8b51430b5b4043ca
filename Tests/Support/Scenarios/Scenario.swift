// SPDX-License-Identifier: Apache-2.0
import Doctor
import TestSupport

/// The settings of one run, and either faults that are drawn from a seed or one ``Event``. The
/// simulators and the tests on real processes run the same scenarios.
///
/// The faults of a round overlap. All of them end, except that one node of a scenario may stay
/// dead. The next round begins when the servers have settled.
package struct Scenario: Sendable, CustomStringConvertible {
  package enum Mode: Sendable { case sentinel, cluster, address }

  /// The seed with which every tier runs the events.
  package static let firstEventSeed: UInt64 = 1

  package let seed: UInt64
  package let mode: Mode
  package let settings: Settings
  package let timers: ServerTimers
  package private(set) var layout = Layout()
  /// If set, each round runs the event's steps, and its faults only inform the oracles.
  package private(set) var event: Event?
  package private(set) var rounds: [[Fault]] = []

  package init(_ event: Event, mode: Mode, seed: UInt64 = firstEventSeed) {
    self.init(event, mode: mode, seed: seed, without: [])
  }

  package init(_ event: Event, mode: Mode, seed: UInt64, without omitted: [Feature]) {
    (self.seed, self.mode, self.event) = (seed, mode, event)
    settings = .recommended(for: mode, without: omitted)
    timers = .recommended(for: mode)
    rounds = event.rounds(shardCount: shardCount)
  }

  /// - Parameter variesLayout: Whether the seed also selects the ``layout``, and may cut off a
  ///   replica's host. Only the simulators can run that.
  package init(seed: UInt64, mode: Mode, setup: Setup = .recommended, variesLayout: Bool = false) {
    var random = SeededGenerator(seed: seed)
    // A second generator keeps a seed's faults the same as on real processes.
    var variation = SeededGenerator(seed: seed ^ 0x6c61_796f_7574)
    self.seed = seed
    self.mode = mode
    var settings = Settings.drawn(mode, &random)
    switch setup {
    case .recommended:
      settings = .recommended(for: mode, replicas: variesLayout ? variation.pick([2, 2, 3]) : 2)
    case .singleFaults where seed.isMultiple(of: 4): settings = .recommended(for: mode)
    case .singleFaults: settings = .defaults(for: mode, replicas: random.pick([1, 1, 2, 2, 3]))
    case .defaults: settings.useDefaults(mode, seed: seed)
    case .drawn(let usesInSyncSet, let detectsHostLoss):
      settings.closesSubscribers = !seed.isMultiple(of: 2)
      if usesInSyncSet { settings.useInSyncSet(seed: seed) }
      if detectsHostLoss { settings.detectHostLoss() }
    }
    self.settings = settings
    timers = .short(mode, settings)
    for _ in 0..<2 where (0..<shardCount).allSatisfy({ liveNodes(of: $0) > 0 }) {
      if case .singleFaults = setup {
        let kinds = Fault.Kind.weighted(for: mode)
        let ofReplicas = kinds.filter(\.impairsReplica)
        rounds.append(drawRound(of: random.oneIn(4) ? kinds : ofReplicas, counts: [1], &random))
      } else {
        rounds.append(drawRound(of: Fault.Kind.weighted(for: mode), counts: [1, 2, 2, 3], &random))
      }
    }
    guard variesLayout else { return }
    layout = Layout(mode, nodeCount: shardCount * (1 + settings.replicas), &variation)
    rounds = rounds.map { $0.map { $0.varied(&variation) } }
  }

  package var shardCount: Int { mode == .cluster ? 3 : 1 }
  package var faults: [Fault] { rounds.flatMap { $0 } }
  package var isRoutine: Bool { event?.isRoutine == true }
  package var hasPauseLimit: Bool { isRoutine && event?.needsGuard(in: mode) == false }

  package var description: String {
    "HOLDFAST_SEED=\(seed) (\(mode); \(settings); \(layout); \(event?.rawValue ?? "\(rounds)"))"
  }

  /// How many of a shard's nodes are left after the first `roundCount` rounds.
  func liveNodes(of shard: Int, after roundCount: Int = .max) -> Int {
    let dead = rounds.prefix(roundCount).joined().count {
      $0.isPermanent && $0.shard == shard && $0.kind != .killSentinel
    }
    return 1 + settings.replicas - dead
  }

  private func drawRound(of kinds: [Fault.Kind], counts: [Int], _ random: inout SeededGenerator)
    -> [Fault]
  {
    // Only one shard loses its master, so that a cluster keeps the majority for its elections.
    let mainShard = random.number(in: 0..<shardCount)
    let count = random.pick(counts)
    var round: [Fault] = []
    for _ in 0..<100 where round.count < count {
      let kind = random.pick(kinds)
      let isOnMain = kind.losesMaster || !random.oneIn(4)
      var fault = Fault(
        kind: kind, shard: isOnMain ? mainShard : random.number(in: 0..<shardCount),
        index: random.number(in: 0..<(kind == .killSentinel ? 3 : 2)),
        delayMilliseconds: Int64(random.number(in: 0..<1500)),
        durationMilliseconds: random.pick([300, 1500, 5000]))
      if random.oneIn(2), mayStayDead(fault, in: round) { fault.durationMilliseconds = nil }
      if isPossible(fault, in: round) { round.append(fault) }
    }
    return round.sorted { $0.delayMilliseconds < $1.delayMilliseconds }
  }

  private func mayStayDead(_ fault: Fault, in round: [Fault]) -> Bool {
    let earlier = faults + round
    // Nothing replaces the master at a fixed address.
    guard fault.kind.stopsNode, mode != .address || !fault.kind.losesMaster else { return false }
    return !earlier.contains { $0.isPermanent || $0.kind == .openSlot && isMigrationFragile }
  }

  /// Whether a dead node would keep a slot migration from finishing.
  private var isMigrationFragile: Bool { settings.replicas <= settings.minReplicasToWrite }

  private func isPossible(_ fault: Fault, in round: [Fault]) -> Bool {
    let earlier = faults + round
    let replicas = liveNodes(of: fault.shard) - 1
    guard !round.contains(where: { $0.kind == fault.kind }) else { return false }
    switch fault.kind {
    case .killMaster, .silenceMaster, .isolateMaster:
      return !round.contains { $0.kind.losesMaster }
    case .killReplica, .silenceReplica, .isolateReplica, .lagReplica:
      return fault.index < replicas
        && !round.contains { $0.kind.impairsReplica && $0.index == fault.index }
    case .killSentinel:
      return !earlier.contains { $0.kind == .killSentinel && $0.isPermanent }
    case .switchover: return replicas > 0
    case .openSlot:
      return !earlier.contains { $0.kind == .openSlot || $0.isPermanent && isMigrationFragile }
    case .cutHost, .resetConnections: return true
    }
  }
}
