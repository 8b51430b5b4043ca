// SPDX-License-Identifier: Apache-2.0
import Failover

@testable import ServerGuard

/// One shard on three hosts, with an app that writes in every step. Each host also has a voter: a
/// sentinel, or a master of another shard. The servers are modeled, and the guards' verdicts real.
struct SimulatedSite {
  enum Guard {
    case absent
    /// Version 1.1.
    case released
    /// Version 1.2, which is silent while it reads, and assumes that every node can load its data.
    case trusting
    case current
  }

  enum Phase { case off, waiting, loading, running }

  /// Why every start of a node fails.
  enum LoadFault: CaseIterable {
    case damagedTail
    /// The guard can read only the first half of the writes.
    case damagedMiddle
    /// The files look intact, as when memory runs out.
    case invisible
  }

  enum Event: Equatable {
    case shutDown(Int), boot(Int)
    /// The hosts lose power. Each loses up to this many writes of the last step.
    case powerCut([Int: Int])
    /// Only the node stops, and starts again.
    case restart(Int), crash(Int)
    case breakLink(Int), isolate(Int), heal
    case eraseDisk(Int), restoreOldData(Int), restoreFirstRole(Int)
    case pass(seconds: Int)
  }

  struct Write: Hashable {
    let mark: Int64
    var isRegistration = false
  }

  /// Who the master is, according to a voter or to a node's files.
  struct View: Equatable {
    var epoch = 1
    var master = 0
  }

  struct Node {
    var guardian = Guard.current
    var phase = Phase.running
    var view = View()
    /// The master of each node, as that node last announced it on the cluster's bus.
    var announced = [0, 0, 0]
    var log = [Write(mark: 1, isRegistration: true)]
    /// The replication ID, which a start forgets.
    var stream: Int? = 0
    var hasSaved = false
    var isSuccessor = false
    var isListening = false
    var isLinkBroken = false
    var since = 0
    /// When it last heard from its master; nil if it has not synchronized since its start.
    var contact: Int? = 0
    var syncSteps = 0
    var timer = SilenceTimer(limit: .seconds(25))
    var reason: WaitReason?
    var loadFault: LoadFault?
    var loadSeconds = 0
    /// How long its guard needs to read the files.
    var readSeconds = 0
    /// How many more times systemd restarts the node after a failure.
    var restartsLeft = Int.max
    var stage = Beacon.Stage.reading
    var lastStart: StartRecord?
    var failedStarts: StartRecord?
    var bootedAt = 0
  }

  static let stepSeconds = 3
  static let timeoutSeconds = 5

  let isCluster: Bool
  /// Which of two equal replicas the servers elect.
  var prefersLast = false
  /// Whether the first host has all of a cluster's other masters.
  var hasCrowdedVoters = false
  var nodes: [Node]
  private(set) var now = 0
  private(set) var voters = [View](repeating: View(), count: 3)
  private(set) var isOn = [true, true, true]
  /// Since when each voter has missed the master.
  private(set) var missedSince: [Int?] = [nil, nil, nil]
  private(set) var acknowledged: [Write] = []
  /// The acknowledged writes that a promoted node lacked.
  private(set) var discarded: Set<Write> = []
  /// The writes in files that a guard has kept.
  var kept: Set<Write> = []
  private var isolated: Int?
  private var lastNumber = 1
  private var registeredStream: Int? = 0

  init(isCluster: Bool, replicaCount: Int) {
    self.isCluster = isCluster
    nodes = Array(repeating: Node(), count: replicaCount + 1)
    nodes[0].contact = nil
    apply(.pass(seconds: 6))
  }

  var isServing: Bool { acknowledged.last?.mark ?? 0 >= Int64(now) * 1000 }

  /// The acknowledged writes that the latest master lacks, if it is running.
  var lost: Set<Write> {
    let master = voters.max { $0.epoch < $1.epoch }?.master ?? 0
    return isMaster(master) ? Set(acknowledged).subtracting(nodes[master].log) : []
  }

  func reaches(_ host: Int, _ other: Int) -> Bool {
    isOn[host] && isOn[other] && (host == other || host != isolated && other != isolated)
  }

  func isMaster(_ node: Int) -> Bool {
    nodes[node].phase == .running && nodes[node].view.master == node
  }

  /// The hosts of the voters. On a cluster, the shard's own master is the third.
  var voterHosts: [Int] { !isCluster ? [0, 1, 2] : hasCrowdedVoters ? [0, 0] : [1, 2] }

  func marksDown(_ host: Int) -> Bool { now - (missedSince[host] ?? now) >= Self.timeoutSeconds }

  func hasMajority(_ host: Int, where condition: (Int) -> Bool = { _ in true }) -> Bool {
    voterHosts.count { reaches(host, $0) && condition($0) } >= 2
  }

  mutating func apply(_ event: Event) {
    switch event {
    case .shutDown(let host):
      stop(host, isClean: true)
      isOn[host] = false
    case .powerCut(let tails):
      for (host, tail) in tails where isOn[host] {
        stop(host, isClean: false, losing: tail)
        isOn[host] = false
      }
    case .boot(let host) where !isOn[host]:
      (isOn[host], missedSince[host]) = (true, nil)
      if nodes.indices.contains(host) { nodes[host].bootedAt = now }
      begin(host)
    case .restart(let host) where isOn[host], .crash(let host) where isOn[host]:
      stop(host, isClean: event == .restart(host))
      begin(host)
    case .boot, .restart, .crash: break
    case .breakLink(let node): nodes[node].isLinkBroken = true
    case .isolate(let host): isolated = host
    case .heal: isolated = nil
    case .eraseDisk(let node): nodes[node].log = []
    case .restoreOldData(let node): nodes[node].log = Array(nodes[node].log.prefix(2))
    case .restoreFirstRole(let node):
      (nodes[node].view, nodes[node].announced) = (View(), [0, 0, 0])
    case .pass(let seconds): for _ in 0..<seconds / Self.stepSeconds { step() }
    }
  }

  private mutating func stop(_ node: Int, isClean: Bool, losing tail: Int = 0) {
    guard nodes.indices.contains(node) else { return }
    defer { (nodes[node].phase, nodes[node].isLinkBroken) = (.off, false) }
    guard nodes[node].phase == .running else { return }
    if isClean, nodes[node].guardian != .absent, isMaster(node), hasMajority(node),
      let successor = linked(to: node).first
    {
      promote(successor)
    }
    nodes[node].hasSaved = isClean
    let unsynced = nodes[node].log.count { $0.mark >= Int64(now) * 1000 }
    nodes[node].log.removeLast(min(tail, unsynced))
  }

  private mutating func begin(_ node: Int) {
    guard nodes.indices.contains(node) else { return }
    (nodes[node].phase, nodes[node].since, nodes[node].isListening) = (.waiting, now, false)
    (nodes[node].timer, nodes[node].stage) = (
      SilenceTimer(limit: nodes[node].timer.limit), .reading
    )
    nodes[node].failedStarts = nodes[node].lastStart?.failures(
      at: Int64(now) * 1000, fingerprint: Int64(nodes[node].log.count),
      bootedAt: Int64(nodes[node].bootedAt) * 1000)
  }

  private mutating func finishLoading(_ node: Int) {
    guard now - nodes[node].since >= nodes[node].loadSeconds else { return }
    guard nodes[node].loadFault != nil else { return nodes[node].phase = .running }
    guard nodes[node].restartsLeft > 0 else { return nodes[node].phase = .off }
    nodes[node].restartsLeft -= 1
    begin(node)
  }

  mutating func launch(_ node: Int, following master: Int? = nil, isSuccessor: Bool = false) {
    if let master, !isCluster { nodes[node].view.master = master }
    (nodes[node].phase, nodes[node].since, nodes[node].contact) = (.running, now, nil)
    (nodes[node].isSuccessor, nodes[node].syncSteps, nodes[node].reason) = (isSuccessor, 0, nil)
    lastNumber += 1
    nodes[node].stream = isMaster(node) ? lastNumber : nil
    nodes[node].lastStart = StartRecord(
      at: Int64(now) * 1000, fingerprint: Int64(nodes[node].log.count),
      after: nodes[node].failedStarts)
    if nodes[node].loadFault != nil || nodes[node].loadSeconds > 0 { nodes[node].phase = .loading }
  }

  mutating func promote(_ node: Int) {
    lastNumber += 1
    (nodes[node].view, nodes[node].stream) = (View(epoch: lastNumber, master: node), lastNumber)
    (nodes[node].contact, nodes[node].isLinkBroken, nodes[node].isSuccessor) = (nil, false, false)
    voters[node] = nodes[node].view
    discarded.formUnion(lost)
    gossip()
  }

  private mutating func step() {
    now += Self.stepSeconds
    for node in nodes.indices where nodes[node].phase == .loading { finishLoading(node) }
    gossip()
    for node in prefersLast ? nodes.indices.reversed() : Array(nodes.indices)
    where nodes[node].phase == .waiting {
      runGuard(of: node)
    }
    gossip()
    if let host = nodes.indices.first(where: { hasMajority($0, where: marksDown) }) { elect(host) }
    for node in nodes.indices where nodes[node].phase == .running {
      for other in nodes.indices where nodes[other].phase == .running && reaches(node, other) {
        nodes[node].announced[other] = nodes[other].view.master
      }
    }
    replicate()
    for master in nodes.indices.filter(isMaster) { write(to: master) }
  }

  private mutating func gossip() {
    for host in 0..<3 where isOn[host] {
      for other in 0..<3 where reaches(host, other) && voters[other].epoch > voters[host].epoch {
        (voters[host], missedSince[host]) = (voters[other], nil)
      }
      let view = voters[host]
      let isUp = isMaster(view.master) && reaches(host, view.master)
      // A loading master answers pings.
      let isLoading = nodes[view.master].phase == .loading && reaches(host, view.master)
      missedSince[host] = isUp || isLoading ? nil : missedSince[host] ?? now
      // Sentinel repoints nodes only to a healthy master.
      if nodes.indices.contains(host), nodes[host].phase == .running, isUp || isCluster {
        nodes[host].view = view
      }
    }
  }

  /// The election of `sentinelSelectSlave` or of `clusterHandleSlaveFailover`.
  mutating func elect(_ host: Int) {
    let lostAt = isCluster ? now : missedSince.compactMap { $0 }.min() ?? now
    let candidates = nodes.indices.filter { node in
      nodes[node].phase == .running && reaches(host, node) && node != voters[host].master
        && nodes[node].contact.map { lostAt - $0 <= 10 * Self.timeoutSeconds } ?? !isCluster
    }
    // A guard notices a node's start before Sentinel has connected to it and read its state.
    .filter { nodes[$0].since < now }
    let ordered = prefersLast ? candidates.reversed() : candidates
    if let best = ordered.max(by: { offset(of: $0) < offset(of: $1) }) { promote(best) }
  }

  func offset(of node: Int) -> UInt64 {
    nodes[node].contact == nil ? 0 : UInt64(nodes[node].log.count)
  }

  private func linked(to master: Int) -> [Int] {
    nodes.indices.filter {
      canReplicate($0) && nodes[$0].view.master == master
        && nodes[$0].stream == nodes[master].stream
    }
  }

  private func canReplicate(_ node: Int) -> Bool {
    let master = nodes[node].view.master
    return nodes[node].phase == .running && master != node && isMaster(master)
      && reaches(node, master) && !nodes[node].isLinkBroken
  }

  /// A node's first synchronization takes two steps.
  private mutating func replicate() {
    for node in nodes.indices where canReplicate(node) {
      nodes[node].syncSteps += 1
      guard nodes[node].contact != nil || nodes[node].syncSteps > 1 else { continue }
      let master = nodes[nodes[node].view.master]
      (nodes[node].log, nodes[node].stream, nodes[node].contact) = (master.log, master.stream, now)
    }
  }

  /// With two replicas, a write needs one of them. A master that is cut off keeps writing without
  /// an acknowledgment, and later than its successor.
  private mutating func write(to master: Int) {
    let (replicas, time) = (linked(to: master), Int64(now) * 1000)
    if master == isolated { return nodes[master].log.append(Write(mark: time + 9)) }
    guard voterHosts.contains(where: { $0 != isolated }), voters[master].master == master,
      (0..<3).count(where: { reaches(master, $0) }) >= 2,
      !replicas.isEmpty || nodes.count == 2
    else { return }
    let isNew = registeredStream != nodes[master].stream
    let writes = [Write(mark: time, isRegistration: isNew), Write(mark: time + 1)]
    for node in replicas + [master] { nodes[node].log += writes }
    registeredStream = nodes[master].stream
    acknowledged += writes
  }
}
