// SPDX-License-Identifier: Apache-2.0
import Failover

/// Decides how a starting node relates to the group that the sentinels monitor.
struct SentinelStart {
  /// With `master-reboot-down-after-period`, Sentinel may replace a master that has just started.
  private static let masterUptimeMillisecondsMin: Int64 = 3000

  let survey: SentinelSurvey
  /// The listed nodes other than this one, and the one in its `replicaof`.
  let peers: [NodeAddress: Peer]
  let disk: DiskState
  /// The addresses under which the sentinels list this node.
  let ownAddresses: [NodeAddress]
  let configuredMaster: NodeAddress?
  let ports: [Int]
  var wasGuarded = true
  /// A sentinel that has restarted does not know the priority of a stopped node.
  var isPromotable = true
  /// For this node's ``Beacon``.
  var listings: [String] = []

  var situation: StartSituation {
    let configured = configuredMaster.flatMap { peers[$0] }
    guard let master = survey.master else {
      let reason = survey.whyNoMajority ?? "the sentinels disagree on the master"
      if configuredMaster != nil, survey.isMisconfigured {
        return .decided(.startUnchecked(reason))
      }
      let hasMaster = configured?.isUnreadable == true || configured?.report?.isServing == true
      if configuredMaster != nil, hasMaster || disk.content == .unused {
        return .decided(.startUnchanged, master: configured?.report?.identity)
      }
      return wait(.masterUnknown(reason))
    }
    guard !ownAddresses.contains(master) else {
      // Without a failover, the sentinels' files may have been reset, rather than the node's.
      let wasPromoted = survey.polls.contains { $0.record?.configEpoch ?? 0 > 0 }
      return configuredMaster != nil && !wasPromoted && configured?.beacon == nil
        ? .decided(.startUnchanged) : .masterless(shard(own: master, master: master))
    }
    let report = peers[master]?.report
    guard !ownAddresses.isEmpty || belongsUnlisted(to: master) else {
      guard let configuredMaster else {
        return wait(report == nil ? .masterNotRunning(master) : .foreignGroup(master: master))
      }
      let reason = "the sentinels list neither it nor \(configuredMaster); check sentinel.master"
      return .decided(
        survey.nodes.contains(configuredMaster) ? .startUnchanged : .startUnchecked(reason),
        master: configured?.report?.identity)
    }
    // Each would wait for the other, until Sentinel might promote this node's older data.
    if configuredMaster == nil, report?.identity.master.map(ownAddresses.contains) == true {
      return wait(.circularReplication(master))
    }
    if let report, report.identity.isMaster {
      return whyUnsettled(master, report).map(wait)
        ?? .decided(.follow(master), master: report.identity)
    }
    if let own = ownAddresses.first { return .masterless(shard(own: own, master: master)) }
    // The sentinels do not list this node, so they can neither elect it nor point it at a new
    // master.
    return configuredMaster != nil && (!wasGuarded || peers[master]?.isUnreadable == true)
      ? .decided(.startUnchanged) : wait(.masterNotRunning(master))
  }

  private func wait(_ reason: WaitReason) -> StartSituation { .decided(.wait(reason)) }

  /// Whether there is evidence that the node is one of this group's, at a new address.
  private func belongsUnlisted(to master: NodeAddress) -> Bool {
    let listed = survey.nodes
    let hasVacancy = listed.contains { ports.contains($0.port) && peers[$0]?.silence != nil }
    let sharesHistory = (peers[master]?.report?.identity).map(disk.isContained) == true
    guard let configuredMaster else {
      let isNew = !disk.hasData && !wasGuarded && ports.contains(master.port)
      return sharesHistory || hasVacancy && wasGuarded || isNew
    }
    // Without this evidence, the node may be a deliberate replica of a replica, which must not
    // become electable.
    return hasVacancy && listed.contains(configuredMaster)
      || sharesHistory && !listed.contains(configuredMaster)
        && peers[configuredMaster]?.report == nil
  }

  /// Why the sentinels might still replace a running master with a replica that starts now.
  private func whyUnsettled(_ master: NodeAddress, _ report: NodeReport) -> WaitReason? {
    if report.isLoading || report.identity.uptimeMilliseconds < Self.masterUptimeMillisecondsMin {
      return .masterStarting(master)
    }
    // A leader that has promoted this master still lists it as a replica.
    let isThreatened = survey.polls.contains { poll in
      poll.master == master && poll.replicas?.contains { $0.address == master } != true
        && poll.record?.flags.isDisjoint(with: [.objectivelyDown, .failoverInProgress]) == false
    }
    return isThreatened ? .failoverInProgress : nil
  }

  private func shard(own: NodeAddress, master: NodeAddress) -> MasterlessShard {
    let (records, listed) = (survey.polls.compactMap(\.record), survey.nodes)
    let replicas = survey.polls.flatMap { $0.replicas ?? [] }
    let timeout = Duration.milliseconds(records.map(\.downAfterMilliseconds).max() ?? 0)
    // A sentinel that has never seen the master measures the silence from its own start.
    let silence = survey.polls.filter { $0.master == master && $0.record?.runID != nil }
      .compactMap(\.record?.silentMilliseconds).min()
    return MasterlessShard(
      own: own, master: master, peers: peers.filter { listed.contains($0.key) },
      electsRestartedReplicas: true, electionTime: MasterlessShard.electionTime(timeout: timeout),
      unpromotable: Set(
        replicas.filter { $0.priority == 0 }.map(\.address) + (isPromotable ? [] : [own])),
      hasHiddenReplicas: survey.polls.contains { $0.unannouncedCount > 0 },
      isMasterMarkedDown: records.contains { $0.flags.contains(.objectivelyDown) },
      isFailingOver: survey.isFailingOver, masterSilence: silence.map { .milliseconds($0) },
      listings: listings)
  }
}
