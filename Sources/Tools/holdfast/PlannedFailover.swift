// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import Platform
import RESP
import Wording

/// The steps that `switchover` and `drill` share.
struct PlannedFailover {
  private static let secondsMax: Int64 = 60
  private static let replicaSecondsMax: Int64 = 20
  private static let silenceMillisecondsMax: Int64 = 5000
  /// Sentinel reads roles every 10 s: once or twice to demote a former master, and once afterward.
  private static let settleSecondsMax: Int64 = 35
  private static let delayMillisecondsMax: Int64 = 10_000
  /// How many recent reports to search, because outage reports can follow the failover's own.
  private static let recentCount = 4
  private static let correctionMilliseconds: Int64 = 500

  static let forceAdvice = "Nothing was changed. Use --force to switch anyway."
  private static let behind =
    "A test write did not reach every promotable replica within 2 s. Promoting a lagging replica "
    + "loses writes."

  /// Whether another node has become the master and no write is known to be lost.
  static func isDone(_ failover: RESPValue) -> Bool {
    let report = Fields(failover)
    return report.text("outcome") == "switched" && report.text("history") == "continued"
      && report.number("possibly-lost-writes") == 0
  }

  /// Returns nil if a majority of the sentinels is reachable. `SENTINEL FAILOVER` holds no
  /// election, so an unreachable majority could be promoting a different replica.
  static func whyTooFewSentinels(_ status: Fields) -> String? {
    let answering = status.number("sentinels-reachable")
    let known = status.number("sentinels-known")
    guard answering > 0 else { return "No sentinel is reachable, so a switchover is impossible." }
    return 2 * answering > known
      ? nil : "Only \(answering) of \(known) sentinels can be reached. Restore a majority first."
  }

  private let connection: DaemonConnection
  /// The options of `HOLDFAST.DRILL PLANNED`.
  private var options: [String] = []

  init(_ connection: DaemonConnection) { self.connection = connection }

  /// Tells the daemon how to treat a lagging replica. Returns whether the daemon's check replaces
  /// the test write, which is the case if the daemon can pause the master.
  mutating func delegateLagCheck(allowsLag: Bool) throws -> Bool {
    options = [allowsLag ? "LAGGING" : "SYNCED"]
    return try connection.command(["HOLDFAST.DRILL", "PAUSES"]).integerValue == 1
  }

  /// Returns the status after waiting for two brief conditions to end: a silent master, for which a
  /// switchover is the remedy, and the fence that a refused handover leaves behind.
  func statusAfterSilence() throws -> Fields {
    let end = HostClock.uptimeMilliseconds + Self.silenceMillisecondsMax
    let first = Fields(try connection.ask(["HOLDFAST.STATUS"]))
    var status = first
    while status.text("state") == "waiting" || status.text("fence") == HandoverNotice.reason,
      HostClock.uptimeMilliseconds < end
    {
      usleep(50_000)
      status = Fields(try connection.ask(["HOLDFAST.STATUS"]))
    }
    // If the master was replaced meanwhile, its successor is not the one to switch from.
    return status.number("generation") == first.number("generation") ? status : first
  }

  /// The master's address. Throws if a switchover is not possible now.
  func settledMaster() throws -> String {
    try settledMaster(try statusAfterSilence())
  }

  func settledMaster(_ status: Fields) throws -> String {
    guard status.text("mode") != "cluster" else {
      throw Failure(
        "A drill needs Sentinel, but this daemon uses a cluster. Use 'holdfast switchover'.")
    }
    guard status.text("state") == "serving" else {
      let reason = status.text("reason")
      throw Failure(
        "There is no confirmed master to switch from\(reason.isEmpty ? "" : " (\(reason))"). "
          + "Check 'holdfast status'.")
    }
    guard status.isNull("fence") else {
      // A pause for replicas has no start time.
      let problem =
        status.isNull("fenced-ms") ? "Writes are paused" : "A failover is already in progress"
      throw Failure("\(problem): \(status.text("fence")).")
    }
    guard status.text("mode") != "fixed" else {
      throw Failure(
        "A switchover needs Sentinel, but this daemon uses a single Redis (redis.address).")
    }
    if let reason = Self.whyTooFewSentinels(status) { throw Failure(reason) }
    return status.text("master")
  }

  /// Describes the promotable replicas that lack a write made now; nil if all have it. A replica
  /// reports `connected` up to a second before the master streams to it, so only a write can tell.
  static func replicaLag(_ common: Common, _ format: JSONFlag) throws -> String? {
    try format.withProgress("Checking replication lag") {
      try replicaLag(on: try common.connect(timeoutSeconds: 60, progress: $0))
    }
  }

  static func replicaLag(on connection: DaemonConnection) throws -> String? {
    _ = try connection.ask([
      "HOLDFAST.DURABILITY", "REPLICATED", "REPLICAS", "ALL", "TIMEOUT", "2000",
    ])
    let answer = try? testWrite(on: connection)
    if case .error(let text) = answer, text.hasPrefix("OOM ") || text.hasPrefix("MISCONF ") {
      throw Failure("Cannot check replication lag, because Redis is rejecting writes: \(text)")
    }
    guard case .error(let text) = answer else { return answer == nil ? behind : nil }
    let missing = ReplicaCoverage.Missing.all(in: text)
    // Any other error, such as `NOREPLICAS`, leaves open whether the replicas have the write.
    guard !missing.isEmpty else { return "\(behind) The write failed with: \(clean(text))" }
    let replicas = try connection.ask(["HOLDFAST.STATUS"]).dictionary?["replicas"]?.elements ?? []
    let unpromotable = replicas.compactMap(\.dictionary).filter {
      $0["promotable"] == .boolean(false) || $0["promotable"] == .integer(0)
    }.compactMap { $0["address"]?.text }
    let blocking = missing.filter { !$0.isDown && !unpromotable.contains($0.name) }.map(\.name)
    return blocking.isEmpty ? nil : "\(behind) Lagging: \(clean(blocking.joined(separator: ", ")))."
  }

  private static func testWrite(on connection: DaemonConnection) throws -> RESPValue {
    let answer = try connection.command(["SET", DrillLoad.key, "0", "PX", "60000"])
    guard case .error(let text) = answer, text.hasPrefix("OOM ") else { return answer }
    // At `maxmemory`, Redis still accepts a deletion.
    return try connection.command(["DEL", DrillLoad.key])
  }

  static func confirm(_ master: String) throws {
    try confirm(change: "A replica will replace the master \(master) for all hosts.")
  }

  static func confirm(change: String) throws {
    guard askYesOrNo("\(change)\nContinue?") else {
      throw Failure("Canceled. Nothing was changed.")
    }
  }

  /// Starts the failover and returns its final report. Calls `wait` between polls.
  ///
  /// - Parameters:
  ///   - isTimed: Whether to wait for the shortest pause. Sentinel then selects by offsets that are
  ///     almost a second old, so no replica may lag.
  ///   - currentLag: Repeats the caller's lag check if the start is delayed.
  func start(
    from master: String, _ progress: Progress?, isTimed: Bool, currentLag: () throws -> String?,
    wait: () throws -> Void
  ) throws -> RESPValue {
    if isTimed {
      try waitForShortestPause(progress, wait) {
        guard let lag = try recheck(master, currentLag) else { return }
        throw Failure("\(lag) Nothing was changed.")
      }
    }
    let before = try request(from: master, progress, currentLag)
    progress?.step = "Waiting for Sentinel to promote a replica"
    let ended = try poll(
      last: Self.recentCount, after: before, seconds: Self.secondsMax, progress, wait
    ) { report in
      if !report.isNull("cut-over-ms") {
        progress?.step = "Waiting for the sentinels to confirm the new master"
      }
      return report.text("kind") != "outage" && report.text("outcome") != "underway"
    }
    return try ended ?? last(after: before)
  }

  /// Ends any wait with `check`. Sentinel's timer is imprecise, so the daemon is asked again
  /// shortly before the moment.
  private func waitForShortestPause(
    _ progress: Progress?, _ wait: () throws -> Void, check: () throws -> Void
  ) throws {
    func delay(atMost limit: Int64) throws -> Int64 {
      let delay = try connection.command(["HOLDFAST.DRILL", "DELAY"]).integerValue ?? 0
      return (0...limit).contains(delay) ? delay : 0
    }
    func pass(_ milliseconds: Int64) throws {
      let end = HostClock.uptimeMilliseconds + milliseconds
      while HostClock.uptimeMilliseconds < end {
        try wait()
        progress?.refresh()
      }
    }
    let estimate = try delay(atMost: Self.delayMillisecondsMax)
    guard estimate > 0 else { return }
    progress?.step = "Waiting up to 10 s for the moment with the shortest pause"
    try pass(estimate - Self.correctionMilliseconds)
    // This first run measures how long the last one will take.
    let start = HostClock.uptimeMilliseconds
    try check()
    let duration = HostClock.uptimeMilliseconds - start
    try pass(try delay(atMost: 2 * Self.correctionMilliseconds) - duration)
    try check()
  }

  /// Repeats the checks after a wait, and returns the replicas' lag.
  private func recheck(_ master: String, _ currentLag: () throws -> String?) throws -> String? {
    let lag = try currentLag()
    guard try settledMaster() == master else {
      throw Failure("Another failover has replaced \(master). Check 'holdfast failovers'.")
    }
    return lag
  }

  /// Requests the failover, and returns the number of the last report before it. Waits while the
  /// sentinels have not caught up with the previous failover.
  private func request(
    from master: String, _ progress: Progress?, _ currentLag: () throws -> String?
  ) throws -> Int64 {
    let end = HostClock.uptimeMilliseconds + Self.settleSecondsMax * 1000
    var lag: String?
    var hasWaited = false
    while true {
      do {
        if let lag { throw Failure("\(lag) Nothing was changed.") }
        let before = try latestNumber()
        _ = try connection.ask(["HOLDFAST.DRILL", "PLANNED"] + options)
        return before
      } catch {
        let delay = lag != nil ? .lagging : SwitchoverDelay(of: "\(error)")
        if delay == .lagging, !hasWaited {
          throw options.isEmpty ? error : Failure("\(error)\n\(Self.forceAdvice)")
        }
        guard delay != nil, HostClock.uptimeMilliseconds < end else { throw error }
      }
      progress?.step = "Waiting up to \(Self.settleSecondsMax) s for the replicas to be ready"
      progress?.refresh()
      sleep(1)
      // The earlier checks are outdated, and the previous master may be in a full resync.
      (lag, hasWaited) = (try recheck(master, currentLag), true)
    }
  }

  /// Whether the master has rejected a write for lack of replicas in the last two seconds. That
  /// delay also gives the workers time to report the waits that have ended.
  static func lacksReplica(_ status: Fields) -> Bool {
    status.text("refuses").hasPrefix("NOREPLICAS")
  }

  /// Waits until a write succeeds. Returns its last error on a timeout.
  func waitForWrites(_ progress: Progress?) throws -> String? {
    let end = HostClock.uptimeMilliseconds + Self.replicaSecondsMax * 1000
    while true {
      var rejection: String?
      // A key that this user may not write says nothing about the master.
      if case .error(let text) = try Self.testWrite(on: connection),
        !["NOPERM", "DENIED"].contains(where: { text.hasPrefix($0) })
      {
        rejection = text
      }
      let status = Fields(try connection.ask(["HOLDFAST.STATUS"]))
      if rejection == nil, !Self.lacksReplica(status) { return nil }
      guard HostClock.uptimeMilliseconds < end else { return rejection }
      progress?.refresh()
      usleep(100_000)
    }
  }

  /// Polls the last `count` reports, or all if it is nil, until `isAwaited` accepts one whose
  /// number is greater than `earlier`. Returns nil on a timeout.
  func poll(
    last count: Int?, after earlier: Int64, seconds: Int64, _ progress: Progress?,
    _ wait: () throws -> Void, until isAwaited: (Fields) -> Bool
  ) throws -> RESPValue? {
    var request: [String] = ["HOLDFAST.FAILOVERS"]
    if let count { request.append("\(count)") }
    let end = HostClock.uptimeMilliseconds + seconds * 1000
    while HostClock.uptimeMilliseconds < end {
      try wait()
      let reply = try connection.ask(request)
      for report in reply.elements ?? [] where number(report) > earlier {
        if isAwaited(Fields(report)) { return report }
      }
      progress?.refresh()
    }
    return nil
  }

  /// The number of the last report; 0 if there is none. An ongoing outage does not count, because
  /// a failover would take over its report.
  func latestNumber() throws -> Int64 {
    guard let report = try latest().map({ Fields($0) }) else { return 0 }
    let isOngoing = report.text("kind") == "outage" && report.text("outcome") == "underway"
    return report.number("number") - (isOngoing ? 1 : 0)
  }

  /// The current version of a report.
  func updated(_ report: RESPValue) throws -> RESPValue {
    try connection.ask(["HOLDFAST.FAILOVERS"]).elements?.first { number($0) == number(report) }
      ?? report
  }

  /// The report of the last failover. Throws unless its number is greater than `earlier`.
  func last(after earlier: Int64) throws -> RESPValue {
    guard let last = try latest(), number(last) > earlier else {
      throw Failure("The daemon has not seen a failover. Check 'holdfast events'.")
    }
    return last
  }

  private func latest() throws -> RESPValue? {
    try connection.ask(["HOLDFAST.FAILOVERS", "1"]).elements?.first
  }

  private func number(_ failover: RESPValue?) -> Int64 {
    failover.map { Fields($0).number("number") } ?? 0
  }
}
