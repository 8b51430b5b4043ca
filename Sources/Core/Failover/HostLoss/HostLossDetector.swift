// SPDX-License-Identifier: Apache-2.0

/// Decides whether a master's host is lost, for one period of silence. Sentinel and Cluster use the
/// same rules.
///
/// This host alone may be cut off, so every replica must confirm the silence. An open replication
/// link proves nothing, so the replicas are made to reconnect, and must fail.
///
/// With a setting of 600 ms, the steps are:
/// 1. The master's kernel is silent. Holdfast pings each master every 100 ms and watches TCP's
///    acknowledgments, which the kernel sends even while Redis is busy. Any acknowledgment or reset
///    cancels the detection.
/// 2. At 150 ms, requests wait, and Holdfast asks the other servers, because this host alone may be
///    cut off. The detection is canceled if a sentinel has had a reply during the silence, or if a
///    replica keeps receiving data.
/// 3. At 450 ms, the replicas must reconnect. A replica considers its link up for a minute after
///    the master has gone, so Holdfast closes the link with `CLIENT KILL`. A replica that reaches
///    the master again cancels the detection, at the cost of one partial resync. On a slow or lossy
///    network, the replicas get more time.
/// 4. At 600 ms, Holdfast requests a fast failover, if no promotable replica could reconnect and
///    the other conditions hold.
///
/// The detection takes up to a second longer on an idle app host, or if there is a single replica
/// and packets were lost in the last minute. With Sentinel, it can take half a second longer if the
/// replicas' offsets differ, or if the sentinel with the lowest ID is silent too.
struct HostLossDetector {
  /// What the tracker knows from the other servers.
  struct Evidence {
    /// The replicas that a failover could promote.
    var replicas: [NodeAddress]
    /// The earliest time at which a voter can have had its last reply from the master.
    var heardAt = Int64.min
    /// Why no failover could be requested anyway. Replication is not disturbed in that case.
    var obstacle: String?
  }

  private struct Witness {
    enum State {
      case unknown
      case linked(localAddress: String, offset: UInt64)
      /// It was trying to connect at the first time, and still was at the second.
      case connecting(since: Int64, until: Int64)
    }

    var state = State.unknown
    var askedAt = Int64.min / 2
    var isInFlight = false
    var wasToldToReconnect = false
    var roundTripMilliseconds: Int64?
    var failure: String?
  }

  /// How long a replica gets to reconnect on a network without latency.
  private static let reconnectMilliseconds: Int64 = 150
  /// The TCP and TLS handshakes take up to this many round trips.
  private static let handshakeRoundTrips: Int64 = 3
  /// Linux repeats a lost SYN after this time.
  private static let retransmissionMilliseconds: Int64 = 1000
  /// An older report of silence proves nothing, because the host may be back.
  private static let silenceAgeMillisecondsMax: Int64 = 60

  /// Another host may have noticed the silence this much earlier.
  private static let headStartMilliseconds: Int64 = 150
  /// By this time after the silence, a failover that any host has requested is known.
  private static let settleMilliseconds: Int64 = 400

  /// The last sign of life that this host or another server has seen.
  private(set) var since: Int64
  let suspectedAt: Int64
  private(set) var isLost = false
  private let master: NodeAddress
  private let timing: HostLossTiming
  private var silence: HostSilence
  private var witnesses: [NodeAddress: Witness] = [:]
  /// Why the host is not lost. This is final, so one silence causes at most one reconnection.
  private var dismissal: String?
  /// Why the host does not count as lost yet.
  private var doubt: String?
  private var isExplained = false
  /// Set once the master has answered: when it may be used again.
  private var overAt: Int64?
  /// The same for an earlier silence, which this one must not cut short.
  private let notOverBefore: Int64
  /// Earlier than ``silentSince`` if a stall made this host measure the silence again.
  private let unansweredSince: Int64

  init(
    master: NodeAddress, _ silence: HostSilence, _ timing: HostLossTiming,
    after previous: HostLossDetector? = nil, now: Int64
  ) {
    notOverBefore = previous?.overAt ?? previous?.notOverBefore ?? .min
    unansweredSince =
      previous.flatMap { $0.overAt == nil ? $0.unansweredSince : nil } ?? silence.sinceMilliseconds
    (self.master, self.silence, self.timing) = (master, silence, timing)
    (since, suspectedAt) = (silence.sinceMilliseconds, now)
  }

  var silentSince: Int64 { silence.sinceMilliseconds }

  /// The longest round trip to a replica; nil until one has answered.
  var roundTripMilliseconds: Int64? { witnesses.values.compactMap(\.roundTripMilliseconds).max() }

  /// Whether evidence is still being gathered.
  func isUndecided(at now: Int64) -> Bool {
    dismissal == nil && now - silentSince < timing.incidentMilliseconds
  }

  /// The reports stop if the heartbeat has moved to another master in the meantime.
  func isOver(at now: Int64) -> Bool {
    now >= overAt ?? silence.checkedMilliseconds + timing.explainMilliseconds
  }

  /// After a silence that was nearly long enough, another host may have requested a failover.
  mutating func masterAnswered(at now: Int64) {
    dismiss("it answers again")
    isExplained = true
    let wasLong = now - unansweredSince >= timing.limitMilliseconds - Self.headStartMilliseconds
    overAt = overAt ?? max(notOverBefore, now + (wasLong ? Self.settleMilliseconds : 0))
  }

  mutating func stillSilent(_ silence: HostSilence) { self.silence = silence }

  mutating func replicaAnswered(
    _ query: LinkQuery, _ link: ReplicationLink, roundTripMilliseconds: Int64?, now: Int64
  ) {
    guard var witness = witnesses[query.replica], witness.askedAt == query.askedMilliseconds
    else { return }
    defer { witnesses[query.replica] = witness }
    (witness.isInFlight, witness.failure) = (false, nil)
    if let roundTripMilliseconds {
      witness.roundTripMilliseconds = min(
        witness.roundTripMilliseconds ?? .max, roundTripMilliseconds)
    }
    switch (link, witness.state) {
    case (.unknown(let reason), _):
      witness.failure = reason
      // Only the first link has that address, so repeating the command is harmless.
      if query.linkToClose != nil { witness.wasToldToReconnect = false }
    case (.promoted, _): dismiss("\(query.replica) has already been promoted")
    // This host's own attempts hang, so a quick failure suggests a master that answered.
    case (.failed, _) where !silence.isConnectionClosed && !silence.isUnreachable:
      witness.state = .unknown
      witness.failure = "its connection to the master failed instead of timing out"
    case (.connecting, .connecting(let since, _)), (.failed, .connecting(let since, _)):
      witness.state = .connecting(since: since, until: witness.askedAt)
    case (.connecting, _), (.failed, _): witness.state = .connecting(since: now, until: now)
    case (.open(let address, let offset), .unknown):
      witness.state = .linked(localAddress: address, offset: offset)
    case (.open(let address, let offset), .linked(let noted, let earlier)) where address == noted:
      witness.state = .linked(localAddress: address, offset: offset)
      guard offset != earlier else { return }
      // At first, the replica may still be applying what it received before the loss.
      since = now
      if now - silentSince > timing.limitMilliseconds {
        dismiss("replica \(query.replica) still receives data from it")
      }
    case (.open, _), (.synchronizing, _): dismiss("replica \(query.replica) can still reach it")
    }
  }

  /// Updates ``isLost``, and returns the queries to send.
  mutating func update(_ evidence: Evidence, now: Int64) -> [LinkQuery] {
    // A busy sentinel may have read the reply late.
    if evidence.heardAt > silentSince + timing.suspicionMilliseconds {
      dismiss("a sentinel can still reach it")
    }
    since = max(since, evidence.heardAt)
    isLost = false
    guard isUndecided(at: now) else { return [] }
    let isSilenceCurrent = now - silence.checkedMilliseconds <= Self.silenceAgeMillisecondsMax
    let elapsed = silence.checkedMilliseconds - since
    // Without acknowledgments, only links that the master has closed show that it is not just busy.
    let mayReconnect =
      evidence.obstacle == nil && isSilenceCurrent && !silence.isConnectionClosed
      && elapsed >= timing.limitMilliseconds - Self.reconnectMilliseconds
    let queries = evidence.replicas.compactMap {
      ask($0, mayReconnect: mayReconnect, witnessCount: evidence.replicas.count, now)
    }
    doubt = evidence.obstacle ?? whyUnconfirmed(by: evidence.replicas, now)
    isLost = doubt == nil && isSilenceCurrent && elapsed >= timing.limitMilliseconds
    return queries
  }

  /// Why the host does not count as lost. Returns a value once, when the decision is overdue.
  mutating func takeExplanation(now: Int64) -> String? {
    guard !isExplained, now - silentSince >= timing.explainMilliseconds,
      let reason = dismissal ?? doubt
    else { return nil }
    isExplained = true
    return reason
  }

  /// The reason for a failover, for the log.
  var finding: String {
    "its host has been silent for \(silence.checkedMilliseconds - since) ms, and its replicas "
      + "cannot reconnect"
  }

  private mutating func dismiss(_ reason: String) {
    (dismissal, isLost) = (dismissal ?? reason, false)
  }

  private mutating func ask(
    _ replica: NodeAddress, mayReconnect: Bool, witnessCount: Int, _ now: Int64
  ) -> LinkQuery? {
    var witness = witnesses[replica] ?? Witness()
    guard !witness.isInFlight else { return nil }
    var query = LinkQuery(replica: replica, master: master, askedMilliseconds: now)
    var isDue = now - witness.askedAt >= timing.queryMilliseconds
    switch witness.state {
    case .linked(let address, _) where mayReconnect && !witness.wasToldToReconnect:
      (query.linkToClose, isDue) = (address, isDue || witness.failure == nil)
      witness.wasToldToReconnect = true
    case .connecting(let since, _):
      let end = since + timeToReconnect(witness, witnessCount: witnessCount)
      isDue = isDue || now >= end && witness.askedAt < end
    case .linked, .unknown: break
    }
    guard isDue else { return nil }
    (witness.askedAt, witness.isInFlight) = (now, true)
    witnesses[replica] = witness
    return query
  }

  /// The replica's round trip to the master is at most that of the detour through this host. A
  /// single replica would be misled by one lost packet, so it gets a second attempt if that is
  /// likely.
  private func timeToReconnect(_ witness: Witness, witnessCount: Int) -> Int64 {
    let roundTrip = silence.roundTripMilliseconds + (witness.roundTripMilliseconds ?? 0)
    let mayLosePacket = silence.isNetworkLossy && witnessCount == 1
    return Self.reconnectMilliseconds + Self.handshakeRoundTrips * roundTrip
      + (mayLosePacket ? Self.retransmissionMilliseconds : 0)
  }

  private func whyUnconfirmed(by replicas: [NodeAddress], _ now: Int64) -> String? {
    guard !replicas.isEmpty else { return "no replica can be promoted" }
    for replica in replicas {
      let witness = witnesses[replica] ?? Witness()
      if let failure = witness.failure { return "replica \(replica): \(failure)" }
      guard case .connecting(let since, let until) = witness.state,
        until - since >= timeToReconnect(witness, witnessCount: replicas.count),
        now - until <= 3 * timing.queryMilliseconds
      else { return "replica \(replica) has not confirmed the loss" }
    }
    return nil
  }
}
