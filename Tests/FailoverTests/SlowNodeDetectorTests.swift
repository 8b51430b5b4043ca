// SPDX-License-Identifier: Apache-2.0
import Failover
import TestSupport
import Testing

/// The rule: the one sick server of a shard is marked, and nothing else marks a server.
struct SlowNodeDetectorTests {
  enum Fault: Equatable, Sendable {
    case none, throttle, stutter, oneStall, hang, slowCommands, distance
    /// Packet loss in percent, for the node's host or only on this host's path to it.
    case loss(Int), pathLoss(Int)
    /// The replication link carries nothing.
    case cut
    /// The master's traffic fills its link in bursts, which delays packets and drops some.
    case fullLink
  }

  /// A master, which is node 0, and two replicas. The master's offset is the time.
  private struct Shard {
    static let addresses = (0..<3).map { NodeAddress(host: "h\($0)", port: 1) }

    private(set) var detector = SlowNodeDetector()
    private(set) var everSlow: Set<NodeAddress> = []
    private(set) var everStalled: Set<NodeAddress> = []
    /// Whether the master has heavy traffic, whether or not its link has room for that.
    var isBusy = false
    private var random: SeededGenerator
    private var now: Int64 = 0
    private var due: [Int64] = [0, 100, 200]
    private var inFlight: [NodeSample?] = [nil, nil, nil]
    private var links = [(offset: Int64, blockedUntil: Int64)](repeating: (0, 0), count: 3)

    init(seed: UInt64) {
      random = SeededGenerator(seed: seed)
      detector.watch([Set(Self.addresses)], at: 0)
      run([:], milliseconds: 11_000)
    }

    mutating func run(_ faults: [Int: Fault], milliseconds: Int64) {
      let start = now
      while now < start + milliseconds {
        now += 10
        for (node, address) in Self.addresses.enumerated() {
          replicate(to: node, faults)
          guard now >= due[node] else { continue }
          if let sample = inFlight[node].take() {
            detector.answered(address, sample, at: now)
            everSlow.formUnion(detector.speeds.slow)
            everStalled.formUnion(detector.speeds.stalled)
            let isFrequent = detector.needsFrequentSamples(of: address)
            due[node] = now + Int64(random.number(in: isFrequent ? 1..<70 : 400..<600))
          } else {
            ask(node, faults[node] ?? .none, elapsed: now - start)
          }
        }
      }
    }

    private mutating func replicate(to node: Int, _ faults: [Int: Fault]) {
      guard now >= links[node].blockedUntil, faults[node] != .cut else { return }
      links[node].offset = now
      if faults[0] == .fullLink, node > 0 {
        // One replica's connection is unlucky.
        links[node].blockedUntil = now + queueing + (node == 1 ? min(retransmissions(20), 1400) : 0)
      }
      guard node > 0, now % 50 == 0, case .loss(let percent) = faults[node] ?? faults[0] else {
        return
      }
      links[node].blockedUntil = now + retransmissions(percent)
    }

    private mutating func ask(_ node: Int, _ fault: Fault, elapsed: Int64) {
      var sample = NodeSample(isMaster: node == 0, offset: UInt64(links[node].offset))
      switch fault {
      case .none, .cut: break
      case .throttle: sample.durationMilliseconds = max(0, 80 - (elapsed + Int64(node) * 30) % 100)
      case .stutter, .slowCommands:
        sample.durationMilliseconds = max(0, 2000 - (elapsed + Int64(node) * 1700) % 5000)
      case .oneStall: sample.durationMilliseconds = max(0, 4000 - elapsed)
      case .hang: sample.durationMilliseconds = 1_000_000
      case .fullLink:
        let repeated = queueing > 70 ? retransmissions(20) : 0
        sample.durationMilliseconds = queueing + repeated
        sample.wasRetransmitted = repeated > 0
      case .distance: sample.durationMilliseconds = 70
      case .loss(let percent), .pathLoss(let percent):
        sample.durationMilliseconds = retransmissions(percent) + retransmissions(percent)
        sample.wasRetransmitted = sample.durationMilliseconds > 0
      }
      // A stopped process' kernel acknowledges the query, which shows only in a longer delay.
      let isStopped = [.throttle, .stutter, .oneStall, .hang, .slowCommands].contains(fault)
      let duration = sample.durationMilliseconds
      sample.networkMilliseconds = isStopped && duration > 50 ? 0 : duration
      sample.bytesPerSecond = node == 0 && isBusy ? 4_000_000 : 0
      sample.workMilliseconds = fault == .slowCommands ? sample.durationMilliseconds : 0
      detector.asked(Self.addresses[node], at: now)
      (inFlight[node], due[node]) = (sample, now + sample.durationMilliseconds)
    }

    private var queueing: Int64 { now % 1000 < 700 ? min(100, now % 1000 / 2) : 0 }

    private mutating func retransmissions(_ percent: Int) -> Int64 {
      var delay: Int64 = 0
      while delay < 3000, random.number(in: 0..<100) < percent { delay = 2 * delay + 200 }
      return delay
    }
  }

  private static let seeds = TestRun.seeds(Array(1...4), exploring: 200)

  @Test(arguments: [Fault.throttle, .stutter, .loss(5), .loss(30)], [0, 1])
  func marksAThrottledOrLossyNodeAsSlowUntilItRecovers(fault: Fault, node: Int) {
    for seed in Self.seeds {
      var shard = Shard(seed: seed)
      let sick: Set = [Shard.addresses[node]]
      for _ in 0..<3 {
        shard.run([node: fault], milliseconds: 25_000)
        #expect(shard.detector.speeds.slow == sick, "seed \(seed)")
        #expect(shard.detector.speeds.lossy.isEmpty == [.throttle, .stutter].contains(fault))
      }
      #expect(
        shard.detector.speeds.prompt == Set(Shard.addresses).subtracting(sick), "seed \(seed)")
      shard.run([:], milliseconds: 40_000)
      #expect(shard.detector.speeds == NodeSpeeds(prompt: Set(Shard.addresses)), "seed \(seed)")
      #expect(shard.everSlow == sick, "seed \(seed)")
    }
  }

  @Test(arguments: [Fault.throttle, .stutter, .loss(5), .loss(30)], [0, 1])
  func detectsASlowNodeUnderHeavyTraffic(fault: Fault, node: Int) {
    for seed in Self.seeds {
      var shard = Shard(seed: seed)
      shard.isBusy = true
      shard.run([node: fault], milliseconds: 25_000)
      #expect(shard.everSlow == [Shard.addresses[node]], "seed \(seed)")
    }
  }

  @Test(arguments: [false, true])
  func saturatedLinkMarksTheMasterAsSlowUnlessItsOwnTrafficIsTheCause(isBusy: Bool) {
    for seed in Self.seeds {
      var shard = Shard(seed: seed)
      shard.isBusy = isBusy
      shard.run([0: .fullLink], milliseconds: 60_000)
      #expect(shard.everSlow.contains(Shard.addresses[0]) == !isBusy, "seed \(seed)")
      guard isBusy else { continue }
      #expect(shard.everSlow.union(shard.everStalled) == [], "seed \(seed)")
      shard.run([0: .fullLink, 2: .cut], milliseconds: 6000)
      #expect(shard.detector.speeds.stalled == [Shard.addresses[2]], "seed \(seed)")
    }
  }

  @Test func nodesAreNotMarkedSlowIfABusyMasterSaturatesTheirHostsLink() {
    let shards = (0..<2).map { port in (0..<2).map { NodeAddress(host: "h\($0)", port: port) } }
    var detector = SlowNodeDetector()
    detector.watch(shards.map { Set($0) }, at: 0)
    for step in Int64(0)..<200 {
      for node in shards.joined() {
        var sample = NodeSample(isMaster: node.host == "h\(node.port)", offset: 1)
        let wait: Int64 = node.host == "h0" ? step % 2 * 100 : 0
        (sample.durationMilliseconds, sample.networkMilliseconds) = (wait, wait)
        sample.workMilliseconds = 0
        sample.bytesPerSecond = node == shards[0][0] ? 4_000_000 : 0
        detector.answered(node, sample, at: step * 100)
      }
    }
    #expect(detector.speeds.possiblyAvoided == [])
  }

  private static let falseAlarms: [[Int: Fault]] =
    [Fault.oneStall, .hang, .distance, .pathLoss(5), .pathLoss(30)].flatMap { [[0: $0], [1: $0]] }
    + [Fault.throttle, .stutter, .pathLoss(5), .pathLoss(30)].map { [0: $0, 1: $0, 2: $0] }
    + [[0: .slowCommands]]

  @Test(arguments: falseAlarms) func falseAlarmsMarkNoNodeAsSlow(faults: [Int: Fault]) {
    for seed in Self.seeds {
      var shard = Shard(seed: seed)
      shard.run(faults, milliseconds: 60_000)
      #expect(shard.everSlow == [], "seed \(seed)")
    }
  }

  @Test func aReplicaIsStalledOnlyWhileItsMasterAnswers() {
    for seed in Self.seeds {
      var (cut, lost) = (Shard(seed: seed), Shard(seed: seed))
      cut.run([1: .cut], milliseconds: 1800)
      #expect(cut.detector.speeds.stalled == [Shard.addresses[1]], "seed \(seed)")
      var crashed = cut
      crashed.run([0: .hang, 1: .cut], milliseconds: 5000)
      #expect(crashed.detector.speeds.suspected == [Shard.addresses[1]], "seed \(seed)")
      cut.run([:], milliseconds: 200)
      #expect(cut.detector.speeds.stalled == [], "seed \(seed)")
      lost.run([0: .hang, 1: .cut], milliseconds: 5000)
      #expect(
        lost.detector.speeds.stalled.union(lost.detector.speeds.suspected) == [], "seed \(seed)")
    }
  }

  @Test(arguments: [false, true]) func aFailoverCausesNoFrequentSamples(isPromoted: Bool) {
    let (master, replica) = (Shard.addresses[0], Shard.addresses[1])
    var detector = SlowNodeDetector()
    detector.watch([[master, replica]], at: 0)
    detector.answered(master, NodeSample(isMaster: !isPromoted, offset: 1), at: 0)
    detector.answered(replica, NodeSample(isMaster: false, offset: 1), at: 0)
    var late = NodeSample(isMaster: true, offset: 1)
    (late.durationMilliseconds, late.workMilliseconds) = (300, 0)
    detector.answered(master, late, at: 500)
    #expect(detector.needsFrequentSamples(of: master) == !isPromoted)
    detector.answered(master, late, at: 11_000)
    #expect(detector.needsFrequentSamples(of: master))
  }
}
