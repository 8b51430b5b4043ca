// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Wording

/// One failover or outage: its timeline and its effects on requests.
package struct FailoverReport: Sendable, Equatable {
  /// Its number, which continues across restarts of the daemon.
  package var number: UInt64
  /// When it began, in milliseconds since 1970.
  package var beganMilliseconds: Int64
  /// What the control plane saw.
  package var timeline: FailoverTimeline
  /// The effects on the requests of all workers.
  package var figures: FailoverFigures
  /// The result of the check that `needsDataCheck` asks for.
  package var finding: ConfirmedWrites.Finding?

  /// The timeline's history, corrected by ``finding``.
  private var history: FailoverTimeline.History {
    switch finding {
    case .tailLost: .behind
    case .kept where timeline.history == .broken: .restarted
    case .unverifiable where timeline.history == .broken: .unknown
    case .kept, .unverifiable, .inconclusive, nil: timeline.history
    }
  }

  /// The steps that happened, with their time in milliseconds since the first sign.
  package var steps: [(name: String, milliseconds: Int64)] {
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

  fileprivate var isShardOutage: Bool { timeline.kind == .outage && timeline.shard != nil }

  /// Whether the new master lacks writes, or may, as after any restart.
  var isLossy: Bool { hasSwitched && timeline.history != .continued }

  /// Whether data is known to be lost: the new master has none of the old one's data, or the master
  /// restarted from older files.
  package var hasLostData: Bool {
    hasSwitched
      && (history == .broken || finding == .tailLost
        || timeline.kind == .restart && history == .behind)
  }

  /// Its total duration; nil until it has ended.
  var durationMilliseconds: Int64? {
    timeline.endedMilliseconds.map { $0 - (timeline.startMilliseconds ?? $0) }
  }

  /// The report in plain words, on one line.
  package var summary: String {
    "\(head); \(counted(figures.waited, "request")) waited (longest \(figures.longestMilliseconds) ms), "
      + "\(figures.resent) retried, \(figures.uncertain) UNCERTAIN, \(figures.noMaster) NOMASTER, "
      + "\(counted(figures.closedBlocked, "blocked connection")) closed; "
      + loss
  }

  private var head: String {
    var old: String = timeline.oldAddress.map { "\($0)" } ?? "an unknown master"
    if let shard = timeline.shard { old += " (shard \(shard))" }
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

  private var crashCaveat: String {
    timeline.wereWritesReplicated
      ? ", and writes waited for the replicas unless a connection overrode durability"
      : ", but the last writes may not have been replicated"
  }

  private var loss: String {
    switch finding {
    case .kept(uncheckedCount: 0):
      "the master has every write that replicas had confirmed to this host"
    case .kept(let count?):
      "the master has the writes that replicas had confirmed to this host, except that the last "
        + "\(count) could not be checked"
    case .kept(nil):
      "the master has this host's writes until shortly before holdfastd ended abruptly: "
        + "the last ones may be lost"
    case .tailLost: "the master has the earlier data, but the last acknowledged writes are lost"
    case .unverifiable where timeline.history == .broken:
      "data loss is unknown because the new master may have loaded an append-only file, which has "
        + "no replication history"
    case .unverifiable, .inconclusive, nil: lossByHistory
    }
  }

  private var lossByHistory: String {
    switch timeline.history {
    case .continued where figures.possiblyLost.count == 0:
      "no acknowledged write is known to be lost" + (timeline.kind == .crash ? crashCaveat : "")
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
    case .unknown where timeline.shard != nil:
      "data loss is unknown because the new master has a different replication history"
    case .unknown: "data loss is unknown because this host missed intermediate failovers"
    case .restarted: "Redis restarted: all writes that it had not saved to disk are lost"
    }
  }

  /// Names and values, as `HOLDFAST.FAILOVERS` gives them.
  package var value: RESPValue {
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
    if let shard = timeline.shard { fields.append(("shard", .count(shard))) }
    fields += steps.map { ("\($0.name)-ms", .integer($0.milliseconds)) }
    fields += [
      ("waited", .count(figures.waited)),
      ("wait-p50-ms", .integer(figures.wait(percentile: 50))),
      ("wait-p99-ms", .integer(figures.wait(percentile: 99))),
      ("wait-max-ms", .integer(figures.longestMilliseconds)),
      ("resent", .count(figures.resent)), ("uncertain", .count(figures.uncertain)),
      ("nomaster", .count(figures.noMaster)), ("overloaded", .count(figures.overloaded)),
      ("unreplicated", .count(figures.unreplicated)), ("closed", .count(figures.closedBlocked)),
      ("history", .text(history.rawValue)), ("loss", .text(loss)),
      ("possibly-lost-bytes", timeline.possiblyLostBytes.map { .integer($0) } ?? .null),
      ("possibly-lost-writes", .count(figures.possiblyLost.count)),
      ("possibly-lost", .array(figures.possiblyLost.list.map { .text($0) })),
    ]
    if figures.resolved + figures.unresolved > 0 {
      fields += [
        ("resolved", .count(figures.resolved)), ("unresolved", .count(figures.unresolved)),
      ]
    }
    if case .kept(let count?) = finding { fields.append(("unchecked-writes", .count(count))) }
    return .fields(fields)
  }
}

extension FailoverTimeline {
  /// Whether replication IDs leave open what the new master has, so that stamps are looked up.
  package var needsDataCheck: Bool {
    // The check needs a new generation, because within one, a later write can overwrite a lost
    // stamp.
    guard kind != .outage, !isMove, let newGeneration, newGeneration != oldGeneration else {
      return false
    }
    // This host's stamps must not hide a known loss of other hosts' writes.
    guard possiblyLostBytes ?? 0 == 0 else { return false }
    return history == .unknown || history == .restarted || history == .broken && kind != .restart
  }
}

/// The recent failovers and outages, assembled from the reports of the control plane and the
/// workers.
package struct FailoverReports: Sendable {
  /// The most reports that are kept, also across the daemon's restart.
  package static let reportsMax = 32
  /// One network fault causes an outage of every shard, which must not displace all failovers.
  private static let shardOutagesMax = 16

  /// The reports since this process started, oldest first.
  package private(set) var all: [FailoverReport] = []
  /// The reports from before the last restart, oldest first.
  private var earlier: [RESPValue] = []
  private let lastEarlierNumber: UInt64
  private var figures: [UInt64: [Int: FailoverFigures]] = [:]
  /// Below this number, a missing report was dropped and is not still to come.
  private var firstAwaitedNumber: UInt64 = 0
  /// The totals of the reports that are no longer kept.
  private var forgotten = (failovers: 0, outages: 0, lostWrites: 0, lossy: 0)

  /// How many times a master has changed since this process started. Aborted failovers do not
  /// count.
  package var failoverCount: Int { forgotten.failovers + all.count(where: \.hasSwitched) }
  /// Outages without a failover since this process started.
  package var outageCount: Int {
    // An ongoing outage may still become a failover.
    forgotten.outages
      + all.count { $0.timeline.kind == .outage && $0.timeline.outcome != .underway }
  }
  /// Acknowledged writes that failovers may have lost since this process started.
  package var possiblyLostCount: Int {
    forgotten.lostWrites + all.reduce(0) { $0 + $1.figures.possiblyLost.count }
  }
  /// How many new masters lacked writes, or may have, apart from the writes counted individually.
  package var lossyCount: Int { forgotten.lossy + all.count(where: \.isLossy) }
  /// When the last failover began, in milliseconds since 1970; nil if this process has seen none.
  package var lastFailoverMilliseconds: Int64? {
    all.last(where: \.hasSwitched)?.beganMilliseconds
  }

  /// Starts with the reports from before a restart, oldest first.
  package init(earlier: [RESPValue] = []) {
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

  /// The last reports as `HOLDFAST.FAILOVERS` gives them, newest first.
  package func values(last count: Int = reportsMax) -> [RESPValue] {
    let own = all.suffix(count).reversed().map(\.value)
    return own + earlier.suffix(min(Self.reportsMax, count) - own.count).reversed()
  }

  /// The reports to save across a restart, oldest first.
  package var valuesToKeep: [RESPValue] {
    let own = all.map { report in
      var report = report
      if report.timeline.outcome == .underway { report.timeline.outcome = .unfinished }
      return report.value
    }
    return (earlier + own).suffix(Self.reportsMax)
  }

  /// Records the control plane's timeline of a failover.
  ///
  /// - Parameter clockMilliseconds: The wall clock's offset from the monotonic clock.
  package mutating func record(_ timeline: FailoverTimeline, clockMilliseconds: Int64 = 0) {
    if let index = all.lastIndex(where: { $0.timeline.number == timeline.number }) {
      all[index].timeline = timeline
    } else {
      all.append(
        FailoverReport(
          number: lastEarlierNumber + timeline.number,
          beganMilliseconds: (timeline.startMilliseconds ?? 0) + clockMilliseconds,
          timeline: timeline, figures: sum(timeline.number)))
      if all.count(where: \.isShardOutage) > Self.shardOutagesMax,
        let oldest = all.firstIndex(where: \.isShardOutage)
      {
        let dropped = all.remove(at: oldest)
        firstAwaitedNumber = dropped.timeline.number + 1
        forget(dropped)
      }
      if all.count > Self.reportsMax { forget(all.removeFirst()) }
    }
  }

  package mutating func record(_ finding: ConfirmedWrites.Finding, failover number: UInt64) {
    guard let index = all.lastIndex(where: { $0.timeline.number == number }) else { return }
    all[index].finding = finding
  }

  /// How long a finished failover still affects requests, through held replies and ongoing waits.
  private static let aftermathMilliseconds: Int64 = 5_000

  /// Records a failover's effects on a worker's requests, unless it ended too long ago to be their
  /// cause.
  ///
  /// - Returns: Whether that failover is over, or nil if nothing was recorded.
  package mutating func record(
    _ new: FailoverFigures, worker: Int, failover number: UInt64, nowMilliseconds now: Int64
  ) -> Bool? {
    guard number >= all.first?.timeline.number ?? 0 else { return nil }
    let index = all.lastIndex { $0.timeline.number == number }
    guard index != nil || number >= firstAwaitedNumber else { return nil }
    let ended = index.flatMap { all[$0].timeline.endedMilliseconds }
    // A wait is counted when it ends, which can be much later if the new master has no replica yet.
    let longest: Int64 = figures[number]?[worker]?.longestMilliseconds ?? 0
    let began: Int64 = new.longestMilliseconds > longest ? now - new.longestMilliseconds : now
    if let ended, began - ended > Self.aftermathMilliseconds { return nil }
    figures[number, default: [:]][worker] = new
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
