// SPDX-License-Identifier: Apache-2.0

/// Follows the master that the sentinels name, once the node itself confirms it.
///
/// Every event ends in the same steps, whatever it was: decide which generation holds, whether its
/// node may be used and whether writes wait, schedule probes and polls. So no state depends on the
/// order in which facts arrive.
public struct MasterTracker: Tracker {
  /// What the shards were last told.
  public internal(set) var view = MasterView.initial

  private(set) var configuration: TrackerConfiguration
  var actions: [TrackerAction] = []

  /// Watched sentinels, seeds first.
  var sentinels: [SentinelRecord]
  /// Sentinels that reachable ones list; found again after the lists have changed.
  var listedPeers: [PeerSentinel] = []
  var nodes: [NodeAddress: NodeRecord] = [:]
  var generation: Generation?

  /// The claim being verified, and since when.
  var candidate: (claim: Claim, since: Int64)?
  /// A majority's claim by a lower epoch, since when, and by how many polls.
  var reset: (claim: Claim, since: Int64, polls: Int)?
  /// Another process answers at our address: its run_id, and since when.
  var restart: (runID: String, since: Int64)?

  /// The failover that is about to replace the generation's node: writes are fenced.
  var failover: PendingFailover?
  var fencesRaised: UInt64 = 0
  var fenceLiftReason = ""
  /// Promotions that came to nothing, the latest last: they are not followed early again.
  var abandoned: [AbandonedPromotion] = []

  /// When the master changed, the latest last.
  var changedAt: [Int64] = []
  /// What is known of a master that is to be replaced early.
  var hurry = Hurry()

  /// The record of the failover that goes on, and the record as handed out last.
  var timeline: FailoverTimeline?
  var emittedTimeline: FailoverTimeline?
  var timelinesMade: UInt64 = 0
  var timelineOpenedAt: Int64 = .min
  var firstSignAt: Int64?

  /// The last failover, if it was given up and no other has started since.
  var aborted: AbortedFailover?
  var hopelessSince: Int64?
  var quorumShortSince: Int64?
  var isQuorumNotedLost = false
  var notedDisagreement: [NodeAddress] = []
  var promotable: [NodeAddress: Bool] = [:]

  /// Sentinels of another deployment, which have no vote here.
  var strangers: Set<String> = []
  /// When a shard last asked for all that is known by then.
  var heardAt: Int64 = .min
  /// When the log was last told that this process stood still.
  var stillToldAt: Int64 = .min / 2
  var urgentUntil: Int64 = .min
  var pace: PollPace?
  /// The time of the first event; nil: there was none yet.
  var startedAt: Int64?
  var firstAnswerAt: Int64?

  /// A tracker that starts from the configured seeds.
  public init(configuration: TrackerConfiguration) {
    self.configuration = configuration
    var seen: Set<NodeAddress> = []
    sentinels = configuration.seeds.filter { seen.insert($0).inserted }.map {
      SentinelRecord(address: $0, isSeed: true, listedAt: .min)
    }
  }

  /// Takes an event; `nowMilliseconds` is monotonic. Returns what is to be done, in order.
  public mutating func handle(
    _ event: TrackerEvent, nowMilliseconds now: Int64
  ) -> [TrackerAction] {
    actions = []
    if startedAt == nil {
      startedAt = now
      actions.append(.watchSentinels(sentinels.map(\.address)))
    }
    switch event {
    case .sentinelPolled(let poll): polled(poll, now)
    case .sentinelFailed(let address, let failure): sentinelFailed(address, failure)
    case .subscribed(let address, let id):
      // What happened before the subscription stood was not heard.
      if let index = index(of: address) {
        sentinels[index].isHeard = true
        sentinels[index].heardID = id
        sentinels[index].isPollWanted = true
      }
    case .subscriptionLost(let address):
      if let index = index(of: address) {
        sentinels[index].isHeard = false
        sentinels[index].isPollWanted = true
      }
    case .announced(let sentinel, let name, let payload):
      announced(by: sentinel, name: name, payload: payload, now)
    case .nodeProbed(let address, let identity): probed(address, .identified(identity), now)
    case .nodeFailed(let address, let failure): probed(address, .failed(failure), now)
    case .nodeClosed(let address): nodeClosed(address)
    case .linkReported(let report): linkReported(report, now)
    case .waitChanged(let milliseconds): configuration.waitMilliseconds = milliseconds
    case .tick: break
    }
    let mayRecount = mayChangeMembership(event)
    if mayRecount { updateMembership(now) }
    let (number, said) = (generation?.number, self.votes)
    decide(said, now)
    // What a node is called depends on the master in use.
    let votes = generation?.number == number ? said : self.votes
    updateFailover(votes, now)
    updateFormerMaster(now)
    hasten(now)
    if mayRecount || quorumShortSince != nil { updateQuorum(votes, now) }
    noteForeignNodes()
    updateView(votes, now)
    schedule(now)
    updateTimeline(now)
    defer { actions = [] }
    return actions
  }

  mutating func note(_ note: TrackerNote) {
    actions.append(.note(note))
  }

  mutating func becomeUrgent(_ now: Int64) {
    urgentUntil = max(urgentUntil, now + configuration.urgentMilliseconds)
  }
}
