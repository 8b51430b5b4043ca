// SPDX-License-Identifier: Apache-2.0

/// How long one node has kept others waiting in the last ten seconds. Times are in milliseconds.
struct NodeDelays {
  struct Sum {
    /// The time by which answers were late.
    var total: Int64 = 0
    /// The part of ``total`` that counts against the node: without a master's own work, and with a
    /// limit for each stall.
    var counted: Int64 = 0
    /// The part of ``counted`` that the network may have caused.
    var network: Int64 = 0
    /// The time for which a replica was behind while its master was running.
    var lag: Int64 = 0
    /// Whether packets between this host and the node were lost.
    var isLossy = false
    /// Whether a replica was behind at all.
    var wasBehind = false
  }

  /// A replication offset, and when this host first knew that a node had reached it.
  typealias Position = (offset: UInt64, at: Int64)

  static let window: Int64 = 10_000
  /// One stall, such as a fork or a VM's migration, must not exhaust the budget.
  private static let stallMax: Int64 = 1500
  static let answerTolerance: Int64 = 20
  /// `repl-disable-tcp-nodelay` holds data back for 40 ms.
  private static let lagTolerance: Int64 = 50
  /// The fastest of this many recent answers is the normal round trip, which does not count as
  /// delay.
  private static let roundTripSampleCount = 16

  private(set) var last: (sample: NodeSample, askedAt: Int64, answeredAt: Int64)?
  /// Since when the node has answered without an interruption.
  private(set) var answeringSince: Int64?
  private(set) var askedAt: Int64?
  /// For how long a replica has not reached ``target``, while its master was running.
  private(set) var currentLag: Int64 = 0
  private(set) var congestion = Congestion()
  /// The oldest position of a peer that this replica has not reached.
  private var target: Position?
  private var wasReplica = false
  private var promotedAt = Int64.min / 2
  private var durations: [Int64] = []
  private var delays: [(at: Int64, delay: Sum)] = []

  var isMaster: Bool { last?.sample.isMaster == true }
  var lateAt: Int64? { delays.last?.at }
  var position: Position? {
    last.flatMap { last in last.sample.offset.map { ($0, last.answeredAt) } }
  }

  func wasJustPromoted(at now: Int64) -> Bool { now - promotedAt < Self.window }

  mutating func asked(at now: Int64) { askedAt = askedAt ?? now }

  mutating func interrupted() {
    (last, answeringSince, askedAt, target, currentLag) = (nil, nil, nil, nil, 0)
  }

  mutating func answered(_ sample: NodeSample, peers: [NodeDelays], at now: Int64) {
    if sample.isMaster, wasReplica { promotedAt = now }
    wasReplica = !sample.isMaster
    // After a timeout, `askedAt` is older than the query that was answered.
    let asked = askedAt ?? now
    var delay = lateness(of: sample)
    congestion.observe(sample, late: delay.total, at: now)
    let master = peers.first(where: \.isMaster)?.last
    // Ignore an offset that exceeds a later reading of the master's. It belongs to a history that a
    // failover has ended.
    let positions = ([target] + peers.map(\.position)).compactMap { $0 }.filter { position in
      guard let master, let offset = sample.offset, !sample.isMaster else { return false }
      return position.offset > offset
        && (position.at > master.askedAt || position.offset <= master.sample.offset ?? 0)
    }
    (target, currentLag) = (positions.min { $0.at < $1.at }, 0)
    if let target, let master, asked - target.at > Self.lagTolerance {
      // A master that stops between its writes to two replicas leaves one of them behind.
      currentLag = max(0, min(asked, master.askedAt) - target.at)
      let isMasterRunning = currentLag > 0 && asked - master.askedAt < Self.lagTolerance * 4
      delay.lag = isMasterRunning ? min(currentLag, asked - (last?.answeredAt ?? asked)) : 0
      delay.wasBehind = true
    }
    delays.removeAll { now - $0.at >= Self.window }
    if delay.total > 0 || delay.wasBehind || delay.isLossy { delays.append((now, delay)) }
    (last, answeringSince, askedAt) = ((sample, asked, now), answeringSince ?? now, nil)
  }

  private mutating func lateness(of sample: NodeSample) -> Sum {
    durations = (durations + [sample.durationMilliseconds]).suffix(Self.roundTripSampleCount)
    let late = sample.durationMilliseconds - (durations.min() ?? 0)
    guard late > Self.answerTolerance else { return Sum(isLossy: sample.wasRetransmitted) }
    // A master's own work does not count, because slow commands would be slow on any node.
    let work = sample.isMaster ? sample.workMilliseconds ?? late : 0
    let counted = min(max(0, late - work), Self.stallMax)
    return Sum(
      total: late, counted: counted, network: min(counted, sample.networkMilliseconds),
      isLossy: sample.wasRetransmitted)
  }

  /// The delays of the answers in the window, and of the query that is still unanswered.
  ///
  /// - Parameter isCongested: Whether a master's traffic explains the network's delays.
  func sum(at now: Int64, isCongested: Bool = false) -> Sum {
    var sum = Sum()
    for (at, delay) in delays where now - at < Self.window {
      sum.total += delay.total
      sum.counted += delay.counted - (isCongested ? delay.network : 0)
      sum.lag += delay.lag
      sum.isLossy = sum.isLossy || delay.isLossy
      sum.wasBehind = sum.wasBehind || delay.wasBehind
    }
    let silence = max(0, now - (askedAt ?? now) - (durations.min() ?? 0) - Self.answerTolerance)
    sum.total += silence
    // A silent node may only be busy, or dead. So its silence counts only as much as the delays of
    // its earlier answers do.
    sum.counted += min(silence, sum.counted, Self.stallMax)
    return sum
  }
}
