// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

let nodeA = TrackerDriver.a
let nodeB = TrackerDriver.b
let sentinelAddresses = TrackerDriver.sentinels

/// Builds the snapshots with which one state machine is tested without a `MasterTracker`.
extension TrackerInput {
  /// Three seeds, none of which has answered yet.
  static func empty() -> TrackerInput {
    TrackerInput(
      configuration: TrackerConfiguration(masterName: "sessions", seeds: sentinelAddresses),
      now: 1000, sentinels: SentinelSet(seeds: sentinelAddresses))
  }

  /// Node A is the verified master with epoch 1, and node B is its replica.
  static func serving() -> TrackerInput {
    var input = empty()
    input.poll(0...2, master: nodeA)
    input.probe(nodeA, .identified(.masterA()))
    input.probe(nodeB, .identified(.replicaB()))
    input.generation = Generation(1, nodeA, .masterA(), at: input.now)
    input.view = MasterView(
      generation: 1, address: nodeA, runID: "a", state: .serving(isProvisional: false))
    return input
  }

  mutating func poll(
    _ indices: ClosedRange<Int>, master: NodeAddress, epoch: UInt64 = 1,
    flags: InstanceFlags = [], state: String? = nil
  ) {
    var effects = Effects()
    for index in indices {
      let record = MasterRecord(
        configEpoch: epoch, flags: flags, failoverState: state, downAfterMilliseconds: 5000)
      let poll = SentinelPoll(
        address: sentinelAddresses[index], id: "id-\(index)", record: record, master: master,
        replicas: [ReplicaRecord(address: master == nodeA ? nodeB : nodeA)])
      let before = self
      _ = sentinels.polled(poll, before, &effects)
    }
  }

  mutating func lose(_ indices: ClosedRange<Int>, _ failure: ProbeFailure = .refused) {
    var effects = Effects()
    for index in indices { sentinels.failed(sentinelAddresses[index], failure, &effects) }
  }

  /// Runs a probe that starts and ends now.
  @discardableResult
  mutating func probe(_ address: NodeAddress, _ result: NodeRecord.Result) -> NodeRecord {
    var effects = Effects()
    nodes.requestProbe(address, urgently: true)
    nodes.probeIfDue(address, interval: nil, now, &effects)
    return nodes.probed(address, result, now, &effects) ?? NodeRecord()
  }
}

extension Generation {
  init(
    _ number: UInt64, _ address: NodeAddress, _ identity: NodeIdentity,
    previous: NodeAddress? = nil, at now: Int64
  ) {
    self.init(
      number: number, address: address, runID: identity.runID, epoch: 1, previous: previous,
      previousRunID: nil, adoptedAt: now, adoptedOffset: 0, lastIdentity: identity,
      identifiedAt: now)
  }
}

extension NodeIdentity {
  static func masterA(runID: String = "a") -> NodeIdentity {
    NodeIdentity(role: "master", runID: runID, offset: 100, replicationID: "first")
  }

  static func replicaB(offset: UInt64 = 100) -> NodeIdentity {
    NodeIdentity(
      role: "slave", runID: "b", offset: offset, replicationID: "first", master: nodeA,
      isLinkedToMaster: true)
  }

  static func promotedB(at offset: Int64 = 100) -> NodeIdentity {
    NodeIdentity(
      role: "master", runID: "b", replicationID: "second", secondReplicationID: "first",
      secondOffset: offset + 1)
  }
}

extension Effects {
  var notes: [TrackerNote] {
    actions.compactMap { if case .note(let note) = $0 { note } else { nil } }
  }

  var timelines: [FailoverTimeline] {
    actions.compactMap { if case .timeline(let timeline) = $0 { timeline } else { nil } }
  }
}
