// SPDX-License-Identifier: Apache-2.0
import Monitor
import Failover

@testable import ServerGuard

// What a guard would read from the servers and the disks, and what it then does.
extension SimulatedSite {
  static func address(_ node: Int) -> NodeAddress { NodeAddress(host: "h", port: node + 1) }

  mutating func runGuard(of node: Int) {
    let verdict: StartVerdict? =
      switch nodes[node].guardian {
      case .absent: .startUnchanged
      case .released: releasedVerdict(for: node)
      case .trusting, .current: currentVerdict(for: node)
      }
    switch verdict {
    case nil: return
    case .wait(let reason): return nodes[node].reason = reason
    case .promote(let replica, _): return isCluster ? promote(replica.port - 1) : elect(node)
    case .startAsMaster(despite: []): return launch(node, following: node)
    case .startAsMaster: launch(node, following: node)
    case .startUnchanged, .startUnchecked: launch(node)
    case .follow(let master): launch(node, following: master.port - 1)
    case .startAsSuccessor(let master): launch(node, following: master.port - 1, isSuccessor: true)
    }
    if nodes[node].guardian != .absent, nodes[node].guardian != .released {
      kept.formUnion(nodes[node].log)
    }
  }

  private mutating func currentVerdict(for node: Int) -> StartVerdict {
    let situation = situation(of: node)
    // A guard makes several attempts in a step.
    for time in [now * 1000, now * 1000 + 1] {
      nodes[node].timer.observe(situation, at: .milliseconds(time))
    }
    switch situation {
    case .decided(let verdict, _): return verdict
    case .masterless(let shard):
      if shard.mayListen(after: .seconds(now - nodes[node].since)) {
        nodes[node].isListening = true
      }
      guard now - nodes[node].since >= nodes[node].readSeconds else { return .wait(.comparing) }
      let (disk, timer) = (disk(of: node), nodes[node].timer)
      let isYielding = shard.mustYield(disk, timer, hasYielded: nodes[node].stage == .yielding)
      nodes[node].stage = isYielding ? .yielding : .ready
      return isYielding
        ? shard.verdictWhileYielding(disk, timer)
        : shard.verdict(disk, timer, now: Int64(now) * 1000)
    }
  }

  private func situation(of node: Int) -> StartSituation {
    let (peers, master) = (peers(of: node), nodes[node].view.master)
    guard isCluster else {
      return SentinelStart(
        survey: sentinels(seenBy: node), peers: peers, disk: disk(of: node),
        ownAddresses: [Self.address(node)],
        configuredMaster: master == node ? nil : Self.address(master), ports: [node + 1]
      ).situation
    }
    var waiting: [NodeAddress: ClusterNodeTable] = [:]
    for (address, peer) in peers where peer.beacon != nil {
      waiting[address] = table(of: address.port - 1)
    }
    return ClusterStart(saved: table(of: node), running: tables(seenBy: node), waiting: waiting)?
      .situation(peers, timeout: .seconds(Self.timeoutSeconds)) ?? .decided(.startUnchanged)
  }

  /// Returns nil for a wait.
  private func releasedVerdict(for node: Int) -> StartVerdict? {
    let reports = Answers(values: peers(of: node).compactMapValues(\.report))
    let (isReplica, isEmpty) = (nodes[node].view.master != node, nodes[node].log.isEmpty)
    guard isCluster else {
      switch sentinels(seenBy: node).releasedVerdict(
        isConfiguredAsReplica: isReplica, isEmpty: isEmpty, isOwn: { $0.port == node + 1 }, reports)
      {
      case .startAsReplica: return .startUnchanged
      case .startAsMaster: return .startAsMaster(despite: [])
      case .follow(let master): return .follow(master)
      case .wait: return nil
      }
    }
    guard !isReplica else { return .startUnchanged }
    let saved = table(of: node)
    switch ClusterSurvey(own: saved.nodes[node], saved: saved, tables: tables(seenBy: node))
      .releasedVerdict(reports, isEmpty: isEmpty, electionTime: .seconds(12))
    {
    case .rejoin, .startAsMaster: return .startUnchanged
    case .promote(let replica, _): return .promote(replica, replacing: Self.address(node))
    case .wait: return nil
    }
  }

  private func disk(of index: Int) -> DiskState {
    var node = nodes[index]
    if node.loadFault == .damagedMiddle { node.log.removeLast(node.log.count / 2) }
    guard let last = node.log.last else { return DiskState(content: .empty) }
    var disk = DiskState(content: node.hasSaved ? .complete : .log, modified: last.mark)
    if node.hasSaved, let stream = node.stream {
      disk.position = .init(replicationID: "\(stream)", offset: UInt64(node.log.count))
    }
    disk.history = WriteHistory(
      marks: node.log.map { $0.mark },
      lastRegistration: node.log.last { $0.isRegistration }?.mark ?? 0, laterWriteCount: 0)
    guard node.guardian == .current else { return disk }
    if node.loadFault == .damagedMiddle {
      (disk.history, disk.defect) = (nil, .cannotRead)
    } else if node.loadFault == .damagedTail || node.failedStarts?.isPersistent == true {
      disk.defect = .cannotLoad
    }
    return disk
  }

  /// Version 1.2 neither sends nor understands the other stages.
  private func isSubscribed(_ node: Int, by listener: Int) -> Bool {
    nodes[node].isListening
      && (nodes[node].stage == .ready
        || [node, listener].allSatisfy { nodes[$0].guardian == .current })
  }

  private func peers(of node: Int) -> [NodeAddress: Peer] {
    var peers: [NodeAddress: Peer] = [:]
    for other in nodes.indices where other != node {
      peers[Self.address(other)] =
        switch reaches(node, other) ? nodes[other].phase : .off {
        case .loading, .running: .running(report(of: other))
        case .waiting where isSubscribed(other, by: node):
          .waiting(Beacon(disk: disk(of: other), stage: nodes[other].stage))
        case .waiting, .off: .silent("\(other) is silent")
        }
    }
    return peers
  }

  private func report(of index: Int) -> NodeReport {
    let node = nodes[index]
    let isLoading = node.phase == .loading
    let claimsMasterRole = node.view.master == index || isCluster && isLoading
    var identity = NodeIdentity(
      role: claimsMasterRole ? "master" : "slave", runID: "", offset: offset(of: index),
      replicationID: node.contact == nil ? "" : "\(node.stream ?? -1)",
      master: claimsMasterRole ? nil : Self.address(node.view.master))
    identity.uptimeMilliseconds = Int64(now - node.since) * 1000
    let silence = Duration.seconds(now - (node.contact ?? node.since))
    let isSuccessor = node.isSuccessor && node.contact == nil
    return NodeReport(
      identity: identity, hasReplicated: node.stream != nil, hasBeenLinked: node.contact != nil,
      linkDownTime: silence, timeSinceContact: node.contact != nil || isSuccessor ? silence : nil,
      isLoading: isLoading, hasData: !node.log.isEmpty, isSuccessor: isSuccessor,
      timeMark: isLoading ? nil : node.log.last?.mark)
  }

  private func sentinels(seenBy node: Int) -> SentinelSurvey {
    var answers = Answers<SentinelPoll>()
    for host in voterHosts where reaches(node, host) {
      let (view, address) = (voters[host], Self.address(10 + host))
      let record = MasterRecord(
        configEpoch: UInt64(view.epoch - 1),
        flags: hasMajority(host, where: marksDown) ? .objectivelyDown : [],
        downAfterMilliseconds: Int64(Self.timeoutSeconds) * 1000)
      let replicas = nodes.indices.filter { $0 != view.master }.map(Self.address)
      answers.values[address] = SentinelPoll(
        address: address, id: "\(host)", record: record, master: Self.address(view.master),
        replicas: replicas.map { ReplicaRecord(address: $0) })
    }
    return SentinelSurvey(answers)
  }

  private func tables(seenBy node: Int) -> [NodeAddress: ClusterNodeTable] {
    var tables: [NodeAddress: ClusterNodeTable] = [:]
    for other in nodes.indices where nodes[other].phase == .running && reaches(node, other) {
      tables[Self.address(other)] = table(of: other)
    }
    // On a host that is alone, the guards hold back the other shards' masters too.
    guard (0..<3).count(where: { reaches(node, $0) }) >= 2 else { return tables }
    for (id, host) in zip(10..., voterHosts) where reaches(node, host) {
      tables[Self.address(id)] = table(of: id, voters[host], isFailed: marksDown(host))
    }
    return tables
  }

  private func table(of reporter: Int, _ view: View? = nil, isFailed: Bool = false)
    -> ClusterNodeTable
  {
    let view = view ?? nodes[reporter].view
    let host = reporter < 10 ? reporter : voterHosts[reporter - 10]
    return ClusterNodeTable(
      nodes: (Array(nodes.indices) + [10, 11]).map { id in
        var line = ClusterNode(id: "\(id)", address: Self.address(id))
        line.isMyself = id == reporter
        if id == view.master {
          (line.slots, line.epoch, line.isFailed) = (SlotSet(0..<1), UInt64(view.epoch), isFailed)
        } else if id >= 10 {
          line.slots = SlotSet(id..<id + 1)
        } else {
          let master =
            id == reporter || host >= nodes.count ? view.master : nodes[host].announced[id]
          line.masterID = master == id ? nil : "\(master)"
        }
        return line
      })
  }
}
