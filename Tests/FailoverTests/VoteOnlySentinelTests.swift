// SPDX-License-Identifier: Apache-2.0
import Failover
import TestSupport
import Testing

/// The rule: daemons that disagree leave at most one sentinel restricted, and none after recovery.
struct VoteOnlySentinelTests {
  private struct Site {
    var sentinels = (0..<3).map {
      TrackerStatus.Sentinel(
        address: NodeAddress(host: "h\($0)", port: 2), id: "\($0)", isReachable: true, master: nil,
        configEpoch: 1)
    }
    var daemons = Array(repeating: VoteOnlySentinel(), count: 4)
    var now: Int64 = 0
    var restricted: [Int] { sentinels.indices.filter { sentinels[$0].restriction.isVoteOnly } }

    /// Each daemon blames one host or none. All decide before any of them acts.
    mutating func run(blaming hosts: [Int?], seconds: Int) {
      for _ in 0..<seconds {
        now += 1000
        let seen = sentinels
        for (daemon, host) in hosts.enumerated() {
          let speeds = NodeSpeeds(slow: host.map { [NodeAddress(host: "h\($0)", port: 1)] } ?? [])
          let decision = daemons[daemon].decide(seen, speeds, now: now)
          guard case .change(let address, _, let new) = decision,
            let index = sentinels.firstIndex(where: { $0.address == address })
          else { continue }
          sentinels[index].restriction = new
        }
      }
    }
  }

  @Test func daemonsConvergeOnOneRestrictedSentinelAndLiftItAfterRecovery() {
    for seed in TestRun.seeds(1...40, exploring: 1000) {
      var (random, site) = (SeededGenerator(seed: seed), Site())
      let hosts: [Int?] = (0..<4).map { _ in random.pick([nil, 0, 1, 2]) }
      site.run(blaming: hosts, seconds: 3)
      #expect(site.restricted.count == (hosts.contains { $0 != nil } ? 1 : 0), "seed \(seed)")
      let sick = random.number(in: 0..<3)
      site.run(blaming: [sick, sick, sick, sick], seconds: 60)
      #expect(site.restricted == [sick], "seed \(seed)")
      site.run(blaming: [nil], seconds: 30)
      #expect(site.restricted == [sick], "seed \(seed)")
      site.run(blaming: [nil], seconds: 10)
      #expect(site.restricted == [], "seed \(seed)")
    }
  }

  @Test(arguments: [false, true]) func restrictsASuspectedHostsSentinelOnlyUnderPacketLoss(
    isLossy: Bool
  ) {
    var (site, speeds) = (Site(), NodeSpeeds(suspected: [NodeAddress(host: "h0", port: 1)]))
    speeds.lossy = isLossy ? speeds.suspected : []
    let sentinels = site.sentinels
    let decision = site.daemons[0].decide(sentinels, speeds, now: 0)
    #expect(
      decision == (isLossy ? .change(sentinels[0].address, from: .lifted, to: .active) : .stay))
  }

  @Test(arguments: [0, 1]) func ifTwoSentinelsAreRestrictedOnlyTheOneWithAStalledReplicaStaysSo(
    stalled: Int
  ) {
    var (sentinels, daemon) = (Site().sentinels, VoteOnlySentinel())
    (sentinels[0].restriction, sentinels[1].restriction) = (.active, .active)
    let speeds = NodeSpeeds(stalled: [NodeAddress(host: "h\(stalled)", port: 1)])
    let decision = daemon.decide(sentinels, speeds, now: 0)
    #expect(decision == .change(sentinels[1 - stalled].address, from: .active, to: .lifted))
    // An unreachable sentinel's record may be outdated.
    sentinels[1 - stalled].isReachable = false
    let later = daemon.decide(sentinels, speeds, now: 1000)
    #expect(later == .stay)
  }

  @Test func twoOtherSentinelsMustAnswer() {
    var site = Site()
    site.sentinels[1].isReachable = false
    site.run(blaming: [0], seconds: 5)
    #expect(site.restricted == [])
  }
}
