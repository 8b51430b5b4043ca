// SPDX-License-Identifier: Apache-2.0
import Failover
import TestSupport
import Testing

/// The rule: a node that restarts as a master is made a replica within a second, unless it may be
/// the master, or have data that the master has lost.
struct RestartedNodeTests {
  private enum Obstacle: CaseIterable {
    case sameProcess, loading, ownReplica, failover, otherMasterNamed, noMajority, masterDead
    case masterRestarted, promoted, optedOut
  }

  private static let (master, node) = (TrackerDriver.a, TrackerDriver.b)

  private static func repointings(_ obstacle: Obstacle?, seed: UInt64) -> [Repointing] {
    var random = SeededGenerator(seed: seed)
    var driver = TrackerDriver { $0.policy.repointsReplicas = obstacle != .optedOut }
    let priority = random.pick(obstacle == .promoted ? [10, 100] : [0, 10, 100])
    var record = ReplicaRecord(address: node, priority: priority)
    (record.runID, record.infoAgeMilliseconds) = ("run-b", 100)
    for number in 1...3 { driver.poll(number, names: master, replicas: [record]) }
    (driver.nodes[node], record.flags) = (.dead, .subjectivelyDown)
    if obstacle == .masterRestarted { driver.change(master, to: .master("new")) }
    driver.pass(Int64(random.number(in: 2000..<9000)), tick: 200) { driver in
      record.infoAgeMilliseconds = driver.now
      for number in 1...3 { driver.poll(number, names: master, replicas: [record]) }
    }
    if obstacle == .promoted {
      driver.nodes[node] = .says(NodeIdentity(role: "slave", runID: "restarted", master: master))
      record.flags = []
      for number in 1...3 { driver.poll(number, names: master, replicas: [record]) }
      driver.report(.replicasWanted)
    }
    var identity = NodeIdentity(
      role: "master", runID: obstacle == .sameProcess ? "run-b" : "restarted",
      maintenance: obstacle == .loading ? .unreadable("LOADING") : .none)
    if obstacle == .ownReplica { identity.replicas = [.init(address: TrackerDriver.c, offset: 1)] }
    (record.flags, record.runID, record.isReportedAsMaster) = ([], identity.runID, true)
    driver.nodes[node] = .says(identity)
    if obstacle == .masterDead { driver.nodes[master] = .dead }
    let odd = random.number(in: 1..<4)
    // One lost sentinel is no obstacle.
    let lost = obstacle == .noMajority ? [1, 2] : obstacle == nil && random.oneIn(2) ? [odd] : []
    for number in lost { driver.lose(number) }
    driver.pass(1000, tick: 100) { driver in
      for number in (1...3).shuffled(using: &random) where !lost.contains(number) {
        let isLeading = obstacle == .failover && number == odd
        driver.poll(
          number, names: obstacle == .otherMasterNamed && number == odd ? TrackerDriver.c : master,
          flags: isLeading ? .failoverInProgress : [], state: isLeading ? "wait_start" : nil,
          replicas: [record])
      }
    }
    return driver.repointings
  }

  @Test(arguments: TestRun.seeds(1...6, exploring: 200))
  func aRestartedNodeRejoinsUnlessItMayMatter(seed: UInt64) {
    let sent = Self.repointings(nil, seed: seed)
    #expect(sent.map(\.replica) == [Self.node] && sent.map(\.master) == [Self.master])
    for obstacle in Obstacle.allCases {
      #expect(Self.repointings(obstacle, seed: seed).isEmpty, "\(obstacle)")
    }
  }

  @Test func theCommandIsSentOnlyToTheSameProcessAndInTime() throws {
    let repointing = try #require(Self.repointings(nil, seed: 1).first)
    func isSent(to runID: String, at now: Int64) -> Bool {
      repointing.obstacle(at: NodeIdentity(role: "master", runID: runID), nowMilliseconds: now)
        == nil
    }
    #expect(isSent(to: "restarted", at: 0))
    #expect(!isSent(to: "again", at: 0) && !isSent(to: "restarted", at: 20_000))
  }
}
