// SPDX-License-Identifier: Apache-2.0

/// Finds out whether a master's kernel is silent, on one established connection. Pure.
///
/// A busy Redis does not reply to a ping, but its kernel acknowledges it. New connections are tried
/// as well, because TCP's backoff would stretch a short outage. They are not enough by themselves,
/// because a busy Redis with a full accept queue drops them.
///
/// If the master closes the connection, its host may be about to disappear, so new connections are
/// tried until one is accepted.
package struct Heartbeat: Sendable {
  /// The state of the connection, mostly from `TCP_INFO`.
  package struct Socket: Sendable {
    package var millisecondsSinceAcknowledgment: Int64
    package var roundTripMilliseconds: Int64
    package var retransmissionCount: UInt32
    /// How many pings Redis has answered.
    package var replyCount: Int

    package init(
      millisecondsSinceAcknowledgment: Int64, roundTripMilliseconds: Int64,
      retransmissionCount: UInt32, replyCount: Int
    ) {
      self.millisecondsSinceAcknowledgment = millisecondsSinceAcknowledgment
      self.roundTripMilliseconds = roundTripMilliseconds
      self.retransmissionCount = retransmissionCount
      self.replyCount = replyCount
    }
  }

  /// The result of a connection attempt that did not time out.
  package enum ConnectionResult: Sendable { case accepted, refused, unreachable }

  package enum Action: Sendable, Equatable {
    case ping
    /// Opens and closes a TCP connection. Its result goes to ``connected(_:)``.
    case connect
    /// Ends this heartbeat. The connection is closed, or unread pings could fill the master's
    /// buffer and look like silence.
    case replaceConnection
    case report(HostLossEvent)
  }

  private static let pingMilliseconds: Int64 = 100
  private static let idlePingMilliseconds: Int64 = 1000
  /// The interval of the reports about a silence, which are the detector's clock.
  private static let reportMilliseconds: Int64 = 20
  /// The kernel measures the age of an acknowledgment in jiffies of up to 10 ms.
  private static let clockErrorMilliseconds: Int64 = 20
  /// How long a retransmission marks the network as lossy.
  private static let lossMemoryMilliseconds: Int64 = 60_000
  /// How long pings may stay unanswered, in addition to the limit.
  private static let unansweredMillisecondsMax: Int64 = 10_000

  /// When ``tick(_:isActive:nowMilliseconds:)`` is due.
  package private(set) var dueMilliseconds: Int64
  private let master: NodeAddress
  private let timing: HostLossTiming
  private var pingCount = 0
  private var replyCount = 0
  private var pingedAt = Int64.min / 2
  private var acknowledgedAt: Int64
  /// Whether anything was acknowledged since the last ping.
  private var isAcknowledged = true
  /// When the first probe since the last sign of life was sent.
  private var silentSince: Int64?
  /// When the first connection since then was tried.
  private var connectingSince: Int64?
  private var isReported = false
  private var isClosed = false
  private var isUnreachable = false
  /// The lowest measured, because a busy master's replies inflate it.
  private var roundTripMilliseconds: Int64?
  private var retransmissionCount: UInt32 = 0
  private var lostPacketAt = Int64.min / 2

  package init(master: NodeAddress, timing: HostLossTiming, nowMilliseconds now: Int64) {
    (self.master, self.timing, acknowledgedAt, dueMilliseconds) = (master, timing, now, now)
  }

  package mutating func connected(_ result: ConnectionResult) -> [Action] {
    isUnreachable = result == .unreachable
    if isUnreachable { return [] }
    return endSilence() + (isClosed && result == .accepted ? [.replaceConnection] : [])
  }

  /// May also be called before it is due.
  ///
  /// - Parameters:
  ///   - socket: Nil if the connection is closed.
  ///   - isActive: Whether apps are using this host. An idle host pings less often.
  package mutating func tick(
    _ socket: Socket?, isActive: Bool, nowMilliseconds now: Int64
  ) -> [Action] {
    var actions = socket.map { observe($0, now) } ?? closed()
    // No connection was tried during a stall, so the host may have been back meanwhile. The silence
    // is measured again, but requests keep waiting for a sign of life.
    if now - dueMilliseconds > timing.stallMilliseconds {
      (silentSince, connectingSince) = (nil, nil)
    }
    let unansweredMilliseconds = Int64(pingCount - replyCount) * Self.pingMilliseconds
    if unansweredMilliseconds > timing.limitMilliseconds + Self.unansweredMillisecondsMax {
      return actions + endSilence() + [.replaceConnection]
    }
    func nextPingAt() -> Int64 {
      // Multiples of the interval, so that one wakeup serves all of a cluster's masters.
      let period = isActive || !isAcknowledged ? Self.pingMilliseconds : Self.idlePingMilliseconds
      return ((pingedAt + Self.pingMilliseconds / 2) / period + 1) * period
    }
    if now >= nextPingAt() {
      actions += (isClosed ? [] : [.ping]) + (isAcknowledged ? [] : [.connect])
      if !isAcknowledged { connectingSince = connectingSince ?? now }
      (pingCount, pingedAt, isAcknowledged) = (pingCount + 1, now, false)
      silentSince = silentSince ?? now
    }
    dueMilliseconds = nextPingAt()
    guard let silentSince, silentSince < pingedAt else { return actions }
    if now - silentSince < timing.incidentMilliseconds {
      dueMilliseconds = min(dueMilliseconds, now + Self.reportMilliseconds)
    }
    let roundTrip = roundTripMilliseconds ?? 0
    // On a busy host, the first ping may have left late, so the connection must get its time too.
    guard now - silentSince >= timing.suspicionMilliseconds + roundTrip,
      now - (connectingSince ?? now) >= Self.pingMilliseconds / 2 + roundTrip
    else { return actions }
    isReported = true
    let silence = HostSilence(
      sinceMilliseconds: silentSince, checkedMilliseconds: now,
      roundTripMilliseconds: roundTrip,
      isNetworkLossy: now - lostPacketAt < Self.lossMemoryMilliseconds,
      isConnectionClosed: isClosed, isUnreachable: isUnreachable)
    return actions + [.report(.silent(master, silence))]
  }

  /// Closing the connection was a sign of life.
  private mutating func closed() -> [Action] {
    guard !isClosed else { return [] }
    (isClosed, isAcknowledged) = (true, false)
    return endSilence()
  }

  private mutating func observe(_ socket: Socket, _ now: Int64) -> [Action] {
    replyCount = socket.replyCount
    roundTripMilliseconds = min(roundTripMilliseconds ?? .max, socket.roundTripMilliseconds)
    let latest = now - socket.millisecondsSinceAcknowledgment
    guard socket.replyCount >= pingCount || latest > acknowledgedAt + Self.clockErrorMilliseconds
    else { return [] }
    (acknowledgedAt, isAcknowledged, isUnreachable) = (latest, true, false)
    if socket.retransmissionCount != retransmissionCount {
      (retransmissionCount, lostPacketAt) = (socket.retransmissionCount, now)
    }
    return endSilence()
  }

  private mutating func endSilence() -> [Action] {
    defer { (silentSince, connectingSince, isReported) = (nil, nil, false) }
    return isReported ? [.report(.silenceEnded(master))] : []
  }
}
