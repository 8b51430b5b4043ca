// SPDX-License-Identifier: Apache-2.0
import Failover

/// A shard whose master is not running, as one of its starting nodes sees it.
///
/// The servers can elect a running replica however old its data is. So **only the node with the
/// newest data starts**, and the others wait until it is the master. For the same reason, a node
/// never waits while an older one could be elected. The conditions are named after the rules under
/// "Before a start" in `guides/guard.md`.
struct MasterlessShard {
  /// The time within which a write reaches the append-only file, plus a margin for the imprecision
  /// of the replicas' reports.
  private static let syncTime = Duration.seconds(4)

  let own: NodeAddress
  /// The master that the servers name.
  let master: NodeAddress
  /// The shard's other nodes.
  private(set) var peers: [NodeAddress: Peer]
  /// Sentinel elects a replica that has not synchronized since its start. A cluster does not.
  let electsRestartedReplicas: Bool
  /// How long after losing its master a replica may still be elected normally.
  let electionTime: Duration
  var unpromotable: Set<NodeAddress> = []
  /// Nodes that have missed a failover, and can be promoted only after they have learned of it.
  var outdated: Set<NodeAddress> = []
  var hasHiddenReplicas = false
  /// Whether enough servers answer to show that ``master`` has not been replaced.
  var isMasterConfirmed = true
  var isMasterMarkedDown = false
  var isFailingOver = false
  /// How long ago the master last answered another server's ping.
  var masterSilence: Duration?
  /// For this node's ``Beacon``.
  var clusterNodes = ""
  var listings: [String] = []

  /// The nodes that do not answer, or that yield.
  var silent: [NodeAddress] { nodes(where: \.isMissing) }
  var promotable: [NodeAddress] { nodes { _ in true }.filter { !unpromotable.contains($0) } }
  private var isMasterYielding: Bool { peers[master]?.isYielding == true }
  /// The nodes whose guards are still reading their files. Waiting for them needs no timeout,
  /// because a guard that takes too long stops answering.
  private var reading: [NodeAddress] { nodes { $0.beacon?.stage == .reading } }

  func beacon(_ disk: DiskState, _ stage: Beacon.Stage) -> Beacon {
    Beacon(disk: disk, stage: stage, clusterNodes: clusterNodes, listings: listings)
  }

  /// Whether the guard may serve its ``Beacon``. If a replica has stayed up, the guard delays that,
  /// because daemons start a fast failover only while the stopped nodes refuse connections.
  func mayListen(after wait: Duration) -> Bool {
    nodes { $0.report?.hasBeenLinked == true }.isEmpty || wait >= electionTime / 2
  }

  /// - Parameter timeout: After how long the servers mark a master as down.
  static func electionTime(timeout: Duration) -> Duration { timeout * 2 + .seconds(2) }

  /// Treats a running node as the successor, in case the mark in its process title cannot be
  /// written or read.
  mutating func expect(successor node: NodeAddress) {
    guard var report = peers[node]?.report, report.hasData else { return }
    report.markAsSuccessor()
    peers[node] = .running(report)
  }

  typealias NewestPeer = (address: NodeAddress, disk: DiskState?)

  /// The peer that was found to have the newest data, unless its files have changed since.
  func newestPeer(after verdict: StartVerdict, previous: NewestPeer?) -> NewestPeer? {
    if case .wait(.newerDisk(let peer)) = verdict { return (peer, peers[peer]?.disk) }
    guard let previous, let disk = peers[previous.address]?.disk else { return previous }
    return disk == previous.disk ? previous : nil
  }

  /// - Parameter now: Milliseconds since 1970.
  func verdict(_ disk: DiskState, _ timer: SilenceTimer, now: Int64) -> StartVerdict {
    if startsWithoutComparison(disk) { return .follow(master) }
    let ahead = nodes { $0.report.map { mayBeAhead($0, of: disk, now: now) } == true }
    let candidates = ahead.filter { !unpromotable.contains($0) }
    // No failover would end a wait for an unpromotable replica, so only the master waits for one.
    let waitsForUnpromotable = own == master && !(disk.isRecent && timer.hasExpired)
    let awaited = waitsForUnpromotable ? ahead : candidates
    if let replica = awaited.first {
      return promotion(among: awaited, disk, timer).map { .promote($0, replacing: master) }
        ?? .wait(.replicaMayBeAhead(replica))
    }
    return own == master
      ? verdictForMaster(disk, timer, despite: ahead) : verdictForReplica(disk, timer)
  }

  private func nodes(where condition: (Peer) -> Bool) -> [NodeAddress] {
    peers.filter { condition($0.value) }.keys.distinct
  }

  /// The running replicas that the servers could elect by themselves.
  private var electable: [NodeAddress] {
    nodes { $0.report.map { electsRestartedReplicas || $0.hasBeenLinked } == true }
      .filter { !unpromotable.contains($0) }
  }

  /// Whether this node is a replica that can start immediately: it has no persistence, it cannot be
  /// elected, or its master is running.
  func startsWithoutComparison(_ disk: DiskState) -> Bool {
    own != master
      && (disk.content == .unused || unpromotable.contains(own)
        || peers[master]?.isUnreadable == true)
  }

  var haveAllReplicasStayedUp: Bool {
    peers.count > 1 && peers.values.allSatisfy { $0.report?.hasBeenLinked == true }
  }

  /// Whether this master kept running long enough after a replica lost its link to have saved
  /// everything that it sent to that replica.
  private func hasOutlivedLink(of node: NodeReport, _ disk: DiskState) -> Bool {
    guard own == master, disk.isRecent, node.hasBeenLinked, let masterSilence else { return false }
    return node.timeSinceContact ?? .zero >= masterSilence + Self.syncTime
  }

  /// Whether at most one copy of the data is missing. Each acknowledged write is on two nodes, so
  /// the remaining copies then have it.
  private func hasQuorum(_ disk: DiskState) -> Bool {
    // A single replica may lack writes that its damaged master still has.
    if promotable == [master], peers[master]?.beacon?.disk.defect == .cannotRead { return false }
    let missing = nodes { $0.isMissing || $0.disk?.hasData == false }
    return missing.count { !unpromotable.contains($0) } + (disk.hasData ? 0 : 1) <= 1
  }

  private func mayBeAhead(_ node: NodeReport, of disk: DiskState, now: Int64) -> Bool {
    var node = node
    // If every replica has stayed up, one of them has all acknowledged writes. A failover is then
    // faster than loading the master, whose only extra writes are unacknowledged.
    if haveAllReplicasStayedUp { node.timeMark = nil }
    if disk.isAhead(of: node, now: now) || hasOutlivedLink(of: node, disk) { return false }
    // A replica with the same data can take over before the master has loaded, so the master wins a
    // tie only if the time for an election has passed.
    let position = DiskState.Position(
      replicationID: node.identity.replicationID, offset: node.identity.offset)
    let masterWinsTie =
      own == master && disk.position == position && node.linkDownTime >= electionTime
    if masterWinsTie { return false }
    if node.hasBeenLinked || node.isSuccessor { return true }
    // The replica has nothing from this master's last run, but may still be ahead of an outdated
    // disk.
    let isMasterDiskOutdated = own == master && !disk.isRecent
    return isMasterDiskOutdated && (node.hasReplicated || disk.content == .empty && node.hasData)
  }

  /// Returns the replica to promote, if the servers will not do that soon.
  func promotion(among ahead: [NodeAddress], _ disk: DiskState, _ timer: SilenceTimer)
    -> NodeAddress?
  {
    // Only one guard promotes: the master's if it is waiting, or else the first waiting guard.
    let waiting = (nodes { $0.disk != nil } + [own]).distinct
    // Unless enough servers answer, a silent master may still be running. Replacing it is safe if
    // the disk has time marks: they show that writes need a replica, so an isolated master
    // acknowledges none.
    let mayReplaceSilent = isMasterMarkedDown && (isMasterConfirmed || disk.history != nil)
    let mayReplaceMaster = mayReplaceSilent || isMasterYielding
    let isResponsible =
      waiting.contains(master) ? own == master : own == waiting.first && mayReplaceMaster
    let reports = ahead.compactMap { peers[$0]?.report }
    let highest = reports.map(\.identity.offset).max()
    let best = ahead.first {
      !unpromotable.contains($0) && peers[$0]?.report?.identity.offset == highest
    }
    // Sentinel makes its own choice among all running replicas.
    let mayChooseWrongly = electsRestartedReplicas && !electable.allSatisfy(ahead.contains)
    guard isResponsible, !isFailingOver, !mayChooseWrongly, !reports.contains(where: \.isLoading)
    else { return nil }
    if reports.allSatisfy(\.isSuccessor) { return best }
    let hasElectionFailed =
      timer.exceedsGap && reports.allSatisfy { $0.linkDownTime >= electionTime }
    let hasWaitedForOthers = silent.isEmpty || timer.hasExpired && hasQuorum(disk)
    return hasElectionFailed && hasWaitedForOthers && reading.isEmpty ? best : nil
  }

  private func verdictForMaster(
    _ disk: DiskState, _ timer: SilenceTimer, despite ahead: [NodeAddress]
  ) -> StartVerdict {
    if isFailingOver { return .wait(.failoverInProgress) }
    if let node = nodes(where: \.isUnreadable).first { return wait(for: node, isLimited: false) }
    // After a failed start, the other guards need time to answer before this node knows whether to
    // yield.
    if disk.defect != nil, !timer.exceedsGap { return .wait(.comparing) }
    let hasStoppedCleanly = disk.content == .complete
    let hiddenReplicaMayBeAhead =
      hasHiddenReplicas && !hasStoppedCleanly && (!disk.isRecent || timer.elapsed < electionTime)
    if hiddenReplicaMayBeAhead {
      let text = "a replica with replica-announced no cannot be checked"
      return .wait(.silent(text, isLimited: disk.isRecent))
    }
    let noReplicaCanBeAhead = hasStoppedCleanly && (isMasterConfirmed || silent.count < peers.count)
    let start = StartVerdict.startAsMaster(despite: noReplicaCanBeAhead ? [] : silent + ahead)
    let outdatedReplicaCouldBeElected = disk.hasData && !electable.isEmpty
    // One missed answer does not make a replica silent.
    if outdatedReplicaCouldBeElected, silent.isEmpty || timer.elapsed > .zero { return start }
    if let node = reading.first { return .wait(.reading(node)) }
    if let newest = newest(
      of: peers.compactMapValues(\.disk).filter { $1.order(to: disk) == .newer })
    {
      return .wait(.newerDisk(newest))
    }
    guard let node = silent.first else { return start }
    let doEnoughServersAnswer = isMasterConfirmed || hasQuorum(disk)
    guard disk.isRecent, doEnoughServersAnswer else { return wait(for: node, isLimited: false) }
    let hasWaitedForOthers = timer.hasExpired || noReplicaCanBeAhead && timer.exceedsGap
    return hasWaitedForOthers
      ? start : wait(for: node, isLimited: noReplicaCanBeAhead || timer.limit != nil)
  }

  private func verdictForReplica(_ disk: DiskState, _ timer: SilenceTimer) -> StartVerdict {
    let masterDisk = peers[master]?.disk
    func beatsMaster(_ disk: DiskState) -> Bool {
      masterDisk.map { disk.order(to: $0) == .newer } ?? true
    }
    let isMasterWaitingWithData = masterDisk?.hasData == true
    let masterStartsFirst = !beatsMaster(disk) || isMasterWaitingWithData && !electable.isEmpty
    if masterStartsFirst { return .wait(.masterStarting(master)) }
    // If a replica has started unchecked, start this node too, so that the unchecked one is not the
    // only candidate for promotion. Waiting could also deadlock: if that replica's guard is an
    // older version, the master's guard may be too, and would wait for this node.
    let unchecked = nodes { $0.isUnreadable || $0.report?.hasBeenLinked == false }
    let outdatedReplicaCouldBeElected =
      !isMasterWaitingWithData && !unpromotable.isSuperset(of: unchecked)
    if outdatedReplicaCouldBeElected {
      if isFailingOver { return .wait(.failoverInProgress) }
      return disk.hasData ? .follow(master) : .wait(.masterStarting(master))
    }
    if let node = reading.first { return .wait(.reading(node)) }
    let isNewerThanCurrentMaster = masterDisk?.isRecent == true && isMasterConfirmed
    let needsMoreNodes = !hasQuorum(disk) && !isNewerThanCurrentMaster
    if needsMoreNodes, let node = silent.first { return wait(for: node, isLimited: false) }
    let rivals = peers.compactMapValues(\.disk).filter { $0 != master && beatsMaster($1) }
    // If the data cannot be compared, the files' modification times are still better than
    // Sentinel's arbitrary choice. A cluster makes no such choice, so the node can wait.
    let needsProof = !electsRestartedReplicas && masterDisk == nil
    if needsProof,
      let rival = rivals.filter({ disk.order(to: $1) == nil }).keys.distinct.first
    {
      return .wait(.incomparable(rival))
    }
    if let newest = newest(of: rivals.merging([own: disk]) { $1 }), newest != own {
      return .wait(.newerDisk(newest))
    }
    if let node = silent.first, !timer.hasExpired {
      return wait(for: node, isLimited: timer.limit != nil)
    }
    let isMasterStopped = masterDisk != nil || isMasterYielding || isMasterMarkedDown
    guard isMasterStopped else { return .wait(.masterReachableByOthers(master)) }
    guard timer.exceedsGap else { return .wait(.comparing) }
    // A lone replica was compared with no other node, so it does not start as the successor, and a
    // returning master takes precedence.
    let hasPromoter = !nodes { $0.disk != nil }.isEmpty || isMasterYielding
    return hasPromoter ? .startAsSuccessor(of: master) : .follow(master)
  }

  private func newest(of disks: [NodeAddress: DiskState]) -> NodeAddress? {
    func rank(_ node: (key: NodeAddress, value: DiskState)) -> (Int, Int64) {
      (outdated.contains(node.key) ? 0 : 1, node.value.modified)
    }
    return disks.sorted { $0.key.description < $1.key.description }.max { first, second in
      let order = first.value.order(to: second.value)
      return order == .older || order != .newer && rank(first) < rank(second)
    }?.key
  }

  private func wait(for node: NodeAddress, isLimited: Bool) -> StartVerdict {
    let role = node == master ? "master" : "replica"
    let text = peers[node]?.silence ?? "\(node) cannot load its data files"
    return .wait(.silent("\(role) \(text)", isLimited: isLimited))
  }
}
