// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Wording

/// One failover or outage: what happened when, and what requests went through.
public struct FailoverReport: Sendable, Equatable {
  /// Its number, which goes on from those of earlier lives of the daemon.
  public var number: UInt64
  /// When it began, in milliseconds since 1970.
  public var beganMilliseconds: Int64
  /// What the control plane saw.
  public var timeline: FailoverTimeline
  /// What all shards' requests went through.
  public var figures: FailoverFigures

  /// The steps that happened, with their time in milliseconds since the first sign.
  public var steps: [(name: String, milliseconds: Int64)] {
    let times: [(String, Int64?)] = [
      ("odown", timeline.objectivelyDownMilliseconds),
      ("hastened", timeline.hastenedMilliseconds), ("fenced", timeline.fencedMilliseconds),
      ("selected", timeline.selectedMilliseconds),
      ("promotion-seen", timeline.promotionSeenMilliseconds),
      ("cut-over", timeline.cutOverMilliseconds), ("doubted", timeline.doubtedMilliseconds),
      ("confirmed", timeline.confirmedMilliseconds), ("ended", timeline.endedMilliseconds),
    ]
    let start = timeline.startMilliseconds ?? 0
    return times.compactMap { name, time in time.map { (name, $0 - start) } }
  }

  /// Whether another node, or another process, has become the master.
  var hasSwitched: Bool { timeline.kind != .outage && timeline.cutOverMilliseconds != nil }

  /// Whether the new master lacks writes, or nobody knows. A master that was only restarted has
  /// what it was set to save.
  var isLossy: Bool {
    hasSwitched && timeline.history != .continued && timeline.history != .restarted
  }

  /// Whether data is known to be lost: the new master has none of the old one's data, or the master
  /// restarted from an older snapshot.
  package var hasLostData: Bool {
    hasSwitched
      && (timeline.history == .broken || timeline.kind == .restart && timeline.history == .behind)
  }

  /// How long it took so far, or in all; nil: it has not ended.
  var durationMilliseconds: Int64? {
    timeline.endedMilliseconds.map { $0 - (timeline.startMilliseconds ?? $0) }
  }

  /// The report in plain words, on one line.
  public var summary: String {
    "\(head); \(counted(figures.waited, "request")) waited (longest \(figures.longestMilliseconds) ms), "
      + "\(figures.resent) retried, \(figures.uncertain) UNCERTAIN, \(figures.noMaster) NOMASTER, "
      + "\(counted(figures.closedBlocked, "blocked connection")) closed; "
      + loss
  }

  /// What happened, and when.
  private var head: String {
    let old = timeline.oldAddress.map { "\($0)" } ?? "an unknown master"
    if timeline.kind == .outage {
      return "outage \(number) of \(old), without a failover: \(timeline.evidence); "
        + "\(timeline.outcome.rawValue) after \(durationMilliseconds ?? 0) ms"
    }
    if timeline.kind == .restart, let used = steps.first(where: { $0.name == "cut-over" }) {
      return "restart \(number) of \(old): available again after \(used.milliseconds) ms"
    }
    let target = timeline.newAddress.map { " to \($0)" } ?? ""
    let steps = steps.map { "\($0.name) +\($0.milliseconds) ms" }.joined(separator: ", ")
    let isExplained = timeline.outcome == .aborted && !timeline.evidence.isEmpty
    let reason = isExplained ? " (\(timeline.evidence))" : ""
    return "failover \(number) (\(timeline.kindName)) from \(old)\(target): "
      + "\(timeline.outcome.rawValue)\(reason); timeline: \(steps)"
  }

  /// What became of the old master's writes.
  private var loss: String {
    switch timeline.history {
    case .continued where figures.possiblyLost.count == 0:
      "no acknowledged write is known to be lost"
        + (timeline.kind == .crash ? ", but the last writes may not have been replicated" : "")
    case .continued: "\(counted(figures.possiblyLost.count, "acknowledged write")) possibly lost"
    case .behind where timeline.kind == .restart:
      "Redis restarted from an older snapshot: at least \(timeline.possiblyLostBytes ?? 0) bytes of "
        + "its replication stream are lost"
    case .broken where timeline.kind == .restart:
      "Redis restarted empty: all of its data is lost, and its replicas will copy the empty data set"
    case .behind:
      "the new master is missing at least \(timeline.possiblyLostBytes ?? 0) bytes of the "
        + "replication stream, which may include acknowledged writes"
    case .unfenced where timeline.isMove:
      "the old node was still a master: writes acknowledged since the address moved may be lost"
    case .unfenced:
      "this host learned of the failover late: writes acknowledged in the last second may be lost"
    case .broken:
      "the new master started empty or with different data: all writes to the old master may be lost"
    case .unknown: "data loss is unknown because this host missed intermediate failovers"
    case .restarted: "Redis reloaded its saved data; any unsaved writes are lost"
    }
  }

  /// Names and values, as `HOLDFAST.FAILOVERS` gives them.
  public var value: RESPValue {
    var fields: [(String, RESPValue)] = [
      ("number", .integer(Int64(clamping: number))), ("time-ms", .integer(beganMilliseconds)),
      ("duration-ms", durationMilliseconds.map { .integer($0) } ?? .null),
      ("kind", .text(timeline.kindName)),
      ("outcome", .text(timeline.outcome.rawValue)),
      ("old", timeline.oldAddress.map { .text("\($0)") } ?? .null),
      ("new", timeline.newAddress.map { .text("\($0)") } ?? .null),
      ("epoch", timeline.epoch.map { .integer(Int64($0)) } ?? .null),
      ("evidence", .text(timeline.evidence)),
    ]
    fields += steps.map { ("\($0.name)-ms", .integer($0.milliseconds)) }
    fields += [
      ("waited", .count(figures.waited)),
      ("wait-p50-ms", .integer(figures.wait(percentile: 50))),
      ("wait-p99-ms", .integer(figures.wait(percentile: 99))),
      ("wait-max-ms", .integer(figures.longestMilliseconds)),
      ("resent", .count(figures.resent)), ("uncertain", .count(figures.uncertain)),
      ("nomaster", .count(figures.noMaster)), ("overloaded", .count(figures.overloaded)),
      ("unreplicated", .count(figures.unreplicated)), ("closed", .count(figures.closedBlocked)),
      ("history", .text(timeline.history.rawValue)), ("loss", .text(loss)),
      ("possibly-lost-bytes", timeline.possiblyLostBytes.map { .integer($0) } ?? .null),
      ("possibly-lost-writes", .count(figures.possiblyLost.count)),
      ("possibly-lost", .array(figures.possiblyLost.list.map { .text($0) })),
    ]
    return .fields(fields)
  }
}

/// The last failovers and outages, put together from what the control plane and the shards tell.
public struct FailoverReports: Sendable {
  /// The most reports that are kept, also across the daemon's restart.
  public static let reportsMax = 32

  /// The reports of this daemon's life, the oldest first.
  public private(set) var all: [FailoverReport] = []
  /// The values of reports from earlier lives, the oldest first.
  private var earlier: [RESPValue] = []
  private let lastEarlierNumber: UInt64
  private var figures: [UInt64: [Int: FailoverFigures]] = [:]
  /// What the reports that are no longer kept had counted.
  private var forgotten = (failovers: 0, outages: 0, lostWrites: 0, lossy: 0)

  /// How often the master has changed in this daemon's life. A failover that was given up has
  /// changed nothing.
  public var failoverCount: Int { forgotten.failovers + all.count(where: \.hasSwitched) }
  /// Outages without a failover, of this daemon's life.
  public var outageCount: Int {
    // One that goes on may yet become a failover.
    forgotten.outages
      + all.count { $0.timeline.kind == .outage && $0.timeline.outcome != .underway }
  }
  /// Acknowledged writes that failovers of this daemon's life may have lost.
  public var possiblyLostCount: Int {
    forgotten.lostWrites + all.reduce(0) { $0 + $1.figures.possiblyLost.count }
  }
  /// How often the master has changed to one that lacks writes, or may, beside those that are
  /// counted one by one.
  public var lossyCount: Int { forgotten.lossy + all.count(where: \.isLossy) }
  /// When the last failover began, in milliseconds since 1970; nil: there was none in this daemon's
  /// life.
  public var lastFailoverMilliseconds: Int64? {
    all.last(where: \.hasSwitched)?.beganMilliseconds
  }

  /// Begins with the reports of earlier lives, the oldest first.
  public init(earlier: [RESPValue] = []) {
    self.earlier = earlier.suffix(Self.reportsMax).map(Self.redacted)
    lastEarlierNumber =
      earlier.compactMap { report in
        if case .integer(let number)? = report.dictionary?["number"] {
          UInt64(clamping: number)
        } else {
          nil
        }
      }.max() ?? 0
  }

  /// A report saved by an earlier release may contain an error that quotes the password.
  private static func redacted(_ value: RESPValue) -> RESPValue {
    switch value {
    case .map(let pairs): .map(pairs.map { .init(key: $0.key, value: redacted($0.value)) })
    case .bulk: .text(Redaction.withoutArguments(value.text ?? ""))
    default: value
    }
  }

  /// The last reports as `HOLDFAST.FAILOVERS` gives them, the newest first.
  public func values(last count: Int = reportsMax) -> [RESPValue] {
    let own = all.suffix(count).reversed().map(\.value)
    return own + earlier.suffix(min(Self.reportsMax, count) - own.count).reversed()
  }

  /// What a later life of the daemon is to know, the oldest first.
  public var valuesToKeep: [RESPValue] {
    let own = all.map { report in
      var report = report
      if report.timeline.outcome == .underway { report.timeline.outcome = .unfinished }
      return report.value
    }
    return (earlier + own).suffix(Self.reportsMax)
  }

  /// Records what the control plane knows of a failover.
  ///
  /// - Parameter clockMilliseconds: What the time of day is ahead of the monotonic clock.
  public mutating func record(_ timeline: FailoverTimeline, clockMilliseconds: Int64 = 0) {
    if let index = all.lastIndex(where: { $0.timeline.number == timeline.number }) {
      all[index].timeline = timeline
    } else {
      all.append(
        FailoverReport(
          number: lastEarlierNumber + timeline.number,
          beganMilliseconds: (timeline.startMilliseconds ?? 0) + clockMilliseconds,
          timeline: timeline, figures: sum(timeline.number)))
      if all.count > Self.reportsMax { forget(all.removeFirst()) }
    }
  }

  /// How long after its end a failover still has effects on requests: replies that were held, and
  /// waits that had begun.
  private static let aftermathMilliseconds: Int64 = 5_000

  /// Records what a shard's requests went through in a failover. What comes later than its
  /// aftermath is not its doing, and is left out.
  ///
  /// - Returns: Whether that failover is over; nil where nothing was recorded.
  public mutating func record(
    _ new: FailoverFigures, shard: Int, failover number: UInt64, nowMilliseconds now: Int64
  ) -> Bool? {
    guard number >= all.first?.timeline.number ?? 0 else { return nil }
    let index = all.lastIndex { $0.timeline.number == number }
    let ended = index.flatMap { all[$0].timeline.endedMilliseconds }
    if let ended, now - ended > Self.aftermathMilliseconds { return nil }
    figures[number, default: [:]][shard] = new
    if let index { all[index].figures = sum(number) }
    return ended != nil
  }

  private mutating func forget(_ report: FailoverReport) {
    figures[report.timeline.number] = nil
    if report.timeline.kind == .outage { forgotten.outages += 1 }
    if report.hasSwitched { forgotten.failovers += 1 }
    forgotten.lostWrites += report.figures.possiblyLost.count
    if report.isLossy { forgotten.lossy += 1 }
  }

  private func sum(_ number: UInt64) -> FailoverFigures {
    (figures[number] ?? [:]).values.reduce(into: FailoverFigures()) { $0 += $1 }
  }
}
