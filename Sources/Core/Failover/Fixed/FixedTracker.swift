// SPDX-License-Identifier: Apache-2.0

/// Tracks a single Redis without sentinels, which is used while it reports the master role.
package struct FixedTracker: Tracker, MonitorTracker {
  /// Times, in milliseconds.
  package struct Configuration: Sendable {
    /// The probe interval while the node is healthy.
    package var probeMilliseconds: Int64 = 1500
    /// The probe interval while the node is unusable or writes are paused.
    package var urgentProbeMilliseconds: Int64 = 100
    /// The master that the previous process last saw.
    package var savedMaster: SeenMaster?

    /// The defaults.
    package init() {}
  }

  /// The last published view.
  package private(set) var view = MasterView.initial
  private let address: NodeAddress
  private let configuration: Configuration
  private var isProbing = false
  private var wantsProbe = true
  private var lastProbeAt: Int64?
  private var pace: PollPace?
  private var loggedFailures = LoggedFailures()
  /// Whether the probe in flight was sent before a stall, so that its reply does not count.
  private var isReplyStale = false
  private var timeline: FailoverTimeline?
  /// The last answer of the node in use while it was master.
  private var lastMaster: NodeIdentity?
  private var startedAt: Int64?
  private var addressFence = AddressFence()

  /// Creates a tracker for the node at this address.
  package init(address: NodeAddress, configuration: Configuration = Configuration()) {
    self.address = address
    self.configuration = configuration
  }

  /// The view; a fixed node has no sentinels.
  package var status: TrackerStatus {
    var status = TrackerStatus(view: view)
    let seen: SeenMaster? = lastMaster.map { SeenMaster(address: address, identity: $0, shard: 0) }
    status.seenMasters = [seen ?? configuration.savedMaster].compactMap { $0 }
    return status
  }

  package var hold: MasterHold? { nil }

  /// Handles an event and returns the actions to perform, in order. `nowMilliseconds` is monotonic.
  package mutating func handle(_ event: TrackerEvent, nowMilliseconds: Int64) -> [TrackerAction] {
    process(.observed(event), nowMilliseconds: nowMilliseconds).compactMap(TrackerAction.init)
  }

  package mutating func process(_ event: MonitorEvent, nowMilliseconds: Int64) -> [MonitorAction] {
    guard case .observed(let event) = event else { return [] }
    var actions: [MonitorAction] = []
    startedAt = startedAt ?? nowMilliseconds
    switch event {
    case .nodeProbed(address, _) where isReplyStale, .nodeFailed(address, _) where isReplyStale:
      (isProbing, isReplyStale, wantsProbe) = (false, false, true)
    case .nodeProbed(address, let identity):
      isProbing = false
      probed(identity, nowMilliseconds, into: &actions)
    case .nodeFailed(address, let failure):
      isProbing = false
      failed(failure, nowMilliseconds, into: &actions)
    case .linkReported(let report):
      if case .stoodStill = report.event {
        stalled(nowMilliseconds, into: &actions)
      } else if report.event == .wasQuiet {
        var next = view
        next.heardMilliseconds = MasterView.acknowledgement(
          at: nowMilliseconds, after: view.heardMilliseconds)
        publish(next, into: &actions)
      } else if report.generation == view.generation, report.event != .ready {
        wantsProbe = true
        if case .runIDChanged = report.event, view.isServing {
          addressFence.raise(.otherProcess, at: nowMilliseconds)
          publish(view, into: &actions)
        }
      }
    case .tick, .nodeProbed, .nodeFailed, .nodeClosed, .sentinelPolled, .sentinelFailed,
      .subscribed, .subscriptionLost, .announced, .waitChanged:
      break
    }
    schedule(nowMilliseconds, into: &actions)
    return actions
  }

  /// Verifies the node again after this process was stalled.
  private mutating func stalled(_ now: Int64, into actions: inout [MonitorAction]) {
    wantsProbe = true
    isReplyStale = isProbing
    var next = view
    next.heardMilliseconds = MasterView.acknowledgement(at: now, after: view.heardMilliseconds)
    if view.isServing {
      next.state = .waiting(reason: "re-verifying \(address)")
      actions.append(.note(.stoodStill))
    }
    publish(next, into: &actions)
  }

  private mutating func probed(
    _ identity: NodeIdentity, _ now: Int64, into actions: inout [MonitorAction]
  ) {
    var next = view
    loggedFailures = LoggedFailures()
    next.replicaCount = identity.isMaster ? identity.replicaCount : 0
    if !identity.isMaster {
      let reason = "\(address) reports the role \(identity.role), not master"
      next.state = .waiting(reason: reason)
      beginOutage(reason, &next, now, into: &actions)
      if next != view {
        actions.append(.note(.staleMasterRefused(address, reason: "its role is \(identity.role)")))
      }
    } else if identity.runID != view.runID {
      let move = view.generation > 0 ? identity.move : nil
      if view.generation > 0 {
        beginOutage(move?.evidence ?? "Redis was restarted", &next, now, into: &actions)
      } else if let report = configuration.savedMaster?.report(
        succeededBy: identity, at: address, generation: 1,
        in: timeline ?? .atStartup(number: next.failoverNumber + 1), now: now)
      {
        (timeline, next.failoverNumber) = (nil, report.number)
        actions.append(.timeline(report))
      }
      addressFence.lift()
      next.generation += 1
      next.address = address
      next.runID = identity.runID
      next.state = .serving(isProvisional: false)
      endOutage(restartedAs: next.generation, identity, now, into: &actions)
      actions.append(
        .note(
          .masterSwitched(
            old: view.address, new: address, epoch: 0, isEarly: false, generation: next.generation,
            evidence: view.runID == nil
              ? "set by redis.address and verified with ROLE"
              : move?.evidence ?? "restarted (new run_id)")))
    } else {
      if let doubt = identity.doubt {
        if !view.isFenced { wantsProbe = true }
        addressFence.raise(doubt, at: now)
      } else if !identity.isAddressUnchecked {
        addressFence.confirm(probedAt: lastProbeAt ?? now)
      }
      next.state = .serving(isProvisional: false)
      if !view.isServing {
        endOutage(restartedAs: nil, identity, now, into: &actions)
        actions.append(.note(.masterReachable(address, generation: next.generation)))
      }
    }
    if identity.isMaster { lastMaster = identity }
    publish(next, into: &actions)
  }

  private mutating func failed(
    _ failure: ProbeFailure, _ now: Int64, into actions: inout [MonitorAction]
  ) {
    // A busy node may still be the master, so its last reply stays valid.
    if case .busy = failure, view.isServing { return }
    var next = view
    next.state = .waiting(reason: "\(address): \(failure.reason)")
    beginOutage("\(address): \(failure.reason)", &next, now, into: &actions)
    if let note = loggedFailures.note(for: failure, at: address) { actions.append(.note(note)) }
    publish(next, into: &actions)
  }

  private mutating func publish(_ next: MasterView, into actions: inout [MonitorAction]) {
    var next = next
    next.fence = addressFence.fence
    guard next != view else { return }
    actions.append(.publish(next))
    if let fence = next.fence, !view.isFenced {
      actions.append(.note(.fenceRaised(number: fence.number, reason: fence.reason)))
    } else if let fence = view.fence, !next.isFenced {
      let reason = "redis.address leads to the master of generation \(next.generation)"
      actions.append(.note(.fenceLifted(number: fence.number, reason: reason)))
    }
    view = next
  }

  /// Opens a timeline. At startup, the node first gets a moment to answer.
  private mutating func beginOutage(
    _ reason: String, _ next: inout MasterView, _ now: Int64, into actions: inout [MonitorAction]
  ) {
    let isNew = view.generation == 0
    let began = isNew ? startedAt ?? now : now
    guard timeline == nil, !isNew || now - began >= TimelineRecorder.startupMilliseconds else {
      return
    }
    next.failoverNumber += 1
    var timeline = FailoverTimeline(
      number: next.failoverNumber, kind: .outage, oldAddress: address,
      oldGeneration: view.generation)
    timeline.firstSignMilliseconds = began
    timeline.evidence = reason
    self.timeline = timeline
    actions.append(.timeline(timeline))
  }

  /// - Parameter generation: The new generation, if a different process answers now.
  private mutating func endOutage(
    restartedAs generation: UInt64?, _ identity: NodeIdentity, _ now: Int64,
    into actions: inout [MonitorAction]
  ) {
    guard var timeline else { return }
    self.timeline = nil
    timeline.endedMilliseconds = now
    timeline.outcome = .returned
    if let generation, timeline.oldGeneration > 0 {
      (timeline.kind, timeline.outcome) = (.restart, .switched)
      timeline.history = identity.history(afterRestartOf: lastMaster)
      timeline.possiblyLostBytes = identity.lostBytes(since: lastMaster)
      (timeline.newAddress, timeline.newGeneration) = (address, generation)
      timeline.cutOverMilliseconds = now
      identity.move?.record(in: &timeline, old: lastMaster, new: identity)
    }
    actions.append(.timeline(timeline))
  }

  private mutating func schedule(_ now: Int64, into actions: inout [MonitorAction]) {
    let isHealthy = view.isServing && !view.isFenced
    let nextPace: PollPace = isHealthy && !wantsProbe ? .stable : .urgent
    if nextPace != pace {
      pace = nextPace
      actions.append(.setPace(nextPace))
    }
    guard !isProbing else { return }
    let interval =
      isHealthy ? configuration.probeMilliseconds : configuration.urgentProbeMilliseconds
    let due =
      lastProbeAt.map { $0 + (wantsProbe ? NodeSet.probeSpacingMilliseconds : interval) } ?? now
    guard now >= due else { return }
    isProbing = true
    wantsProbe = false
    lastProbeAt = now
    actions.append(.probe(address))
  }
}
