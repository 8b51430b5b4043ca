// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Platform
import Failover
import Glibc
import RESP
import Wording

struct Switchover: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Promote a replica to master, for all hosts.",
    discussion: """
      Checks that a majority of the sentinels is reachable and that no promotable replica is \
      lagging or has a wrong clock, asks for confirmation, and starts a Sentinel failover. Soon \
      after another failover, it first waits up to 35 s for the sentinels to catch up. Requests on \
      every host wait briefly. To measure the impact, use 'holdfast drill' instead.

      On a cluster, name the shard with --master or --slot. Its most up-to-date replica receives a \
      plain CLUSTER FAILOVER, which loses no writes, even with --force. After a host has \
      restarted, use --spread instead, so that no host keeps most of the masters.

      Exits with 1 if the master did not change or writes may be lost. With --spread, it also \
      does so if a replica is unreachable.
      """, aliases: ["failover"])

  @Flag(help: "Switch even if a replica is lagging, which can lose writes.") var force = false
  @Flag(help: "Do not wait up to 10 s for the shortest pause.") var now = false
  @Flag(help: "Do not ask for confirmation.") var yes = false
  @Option(
    help: ArgumentHelp("On a cluster, switch the shard that has this master.", valueName: "address")
  )
  var master: String?
  @Option(help: "On a cluster, switch the shard that owns this hash slot.") var slot: Int?
  @Flag(help: "On a cluster, spread the masters evenly over the hosts.") var spread = false
  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func validate() throws {
    try format.rejectPrompt(isNeeded: !yes)
    guard master == nil || slot == nil else {
      throw ValidationError("Specify either --master or --slot.")
    }
    if spread, master != nil || slot != nil {
      throw ValidationError("--spread chooses the shards itself. Omit --master and --slot.")
    }
    if let master, NodeAddress.parse(master) == nil {
      throw ValidationError("--master must be an address such as 10.0.0.1:6379.")
    }
    if let slot, slot < 0 || slot >= SlotMap.slotCount {
      throw ValidationError("--slot must be between 0 and \(SlotMap.slotCount - 1).")
    }
  }

  func run() throws {
    let connection = try common.connect(timeoutSeconds: 60)
    let status = Fields(try connection.ask(["HOLDFAST.STATUS"]))
    if spread { return try spreadMasters(status, connection) }
    let last: RESPValue
    if status.text("mode") == "cluster" {
      last = try switchShard(status, connection)
    } else {
      last = try switchWithSentinel(status, connection)
    }
    format.print(failover: last)
    if !PlannedFailover.isDone(last) { throw ExitCode.failure }
  }

  private func switchWithSentinel(
    _ status: Fields, _ connection: DaemonConnection
  ) throws -> RESPValue {
    guard master == nil, slot == nil else {
      throw Failure("This daemon does not use a cluster. Omit --master and --slot.")
    }
    let failover = PlannedFailover(connection)
    let old = try failover.settledMaster(status)
    if let lag = try PlannedFailover.replicaLag(common, format), !force {
      throw Failure("\(lag) Nothing was changed. Use --force to switch anyway.")
    }
    if !yes { try PlannedFailover.confirm(old) }
    let ended: RESPValue = try format.withProgress("Starting the switchover") { progress in
      try failover.start(progress, isTimed: !now && !force) {
        guard !force else { return nil }
        return try PlannedFailover.replicaLag(
          on: try common.connect(timeoutSeconds: 60, progress: progress))
      } wait: {
        usleep(20_000)
      }
    }
    let isWritable: Bool = try format.withProgress("Checking that the master accepts writes") {
      progress in try failover.waitForReplica(progress)
    }
    if !isWritable {
      warn(
        "The master still rejects writes (NOREPLICAS), so the pause is longer than this report "
          + "shows. Check the replicas with 'holdfast status'.")
    }
    // Waits are added to the report when they end, which can be after the failover has.
    return try failover.last(after: Fields(ended).number("number") - 1)
  }
}

/// The steps that `switchover` and `drill` share.
struct PlannedFailover {
  private static let secondsMax: Int64 = 60
  private static let replicaSecondsMax: Int64 = 20
  /// Sentinel reads roles every 10 s: once or twice to demote a former master, and once afterward.
  private static let settleSecondsMax: Int64 = 35
  private static let delayMillisecondsMax: Int64 = 10_000
  private static let correctionMilliseconds: Int64 = 500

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

  init(_ connection: DaemonConnection) { self.connection = connection }

  /// The master's address. Throws if a switchover is not possible now.
  func settledMaster() throws -> String {
    try settledMaster(Fields(try connection.ask(["HOLDFAST.STATUS"])))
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
    let write = ["SET", DrillLoad.key, "0", "PX", "60000"]
    let answer = try? connection.command(write)
    if case .error(let text) = answer, text.hasPrefix("OOM ") || text.hasPrefix("MISCONF ") {
      throw Failure("Cannot check replication lag, because Redis is rejecting writes: \(text)")
    }
    guard case .error(let text) = answer else { return answer == .simple("OK") ? nil : behind }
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

  static func confirm(_ master: String) throws {
    try confirm(change: "A replica will replace the master \(master) for all hosts.")
  }

  static func confirm(change: String) throws {
    put("\(change)\nContinue? [y/N] ")
    guard let answer = readLine(), ["y", "yes"].contains(answer.lowercased()) else {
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
    _ progress: Progress?, isTimed: Bool, currentLag: () throws -> String?, wait: () throws -> Void
  ) throws -> RESPValue {
    let before = try latestNumber()
    if isTimed {
      try waitForShortestPause(progress, wait) {
        guard let lag = try recheck(after: before, currentLag) else { return }
        throw Failure("\(lag) Nothing was changed.")
      }
    }
    try request(after: before, progress, currentLag)
    progress?.step = "Waiting for Sentinel to promote a replica"
    _ = try poll(last: 1, after: before, seconds: Self.secondsMax, progress, wait) { report in
      if !report.isNull("cut-over-ms") {
        progress?.step = "Waiting for the sentinels to confirm the new master"
      }
      return report.text("outcome") != "underway"
    }
    return try self.last(after: before)
  }

  /// Ends any wait with `check`. Sentinel's timer is imprecise, so the daemon is asked again
  /// shortly before the moment. A daemon that does not know the command causes no wait.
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
  private func recheck(after earlier: Int64, _ currentLag: () throws -> String?) throws -> String? {
    let lag = try currentLag()
    _ = try settledMaster()
    guard try latestNumber() == earlier else {
      throw Failure("Another failover or an outage has begun. Check 'holdfast failovers'.")
    }
    return lag
  }

  /// Requests the failover. Waits while the sentinels have not caught up with the previous one.
  private func request(
    after earlier: Int64, _ progress: Progress?, _ currentLag: () throws -> String?
  ) throws {
    let end = HostClock.uptimeMilliseconds + Self.settleSecondsMax * 1000
    var lag: String?
    while true {
      do {
        if let lag { throw Failure("\(lag) Nothing was changed.") }
        _ = try connection.ask(["HOLDFAST.DRILL", "PLANNED"])
        return
      } catch {
        let isTransient = lag != nil || "\(error)".contains(SwitchoverChecks.transientSuffix)
        guard isTransient, HostClock.uptimeMilliseconds < end else { throw error }
      }
      progress?.step =
        "Waiting up to \(Self.settleSecondsMax) s for the previous master to become a replica"
      progress?.refresh()
      sleep(1)
      // The earlier checks are outdated, and the previous master may be in a full resync.
      lag = try recheck(after: earlier, currentLag)
    }
  }

  /// Whether the master has rejected a write for lack of replicas in the last two seconds. That
  /// delay also gives the workers time to report the waits that have ended.
  static func lacksReplica(_ status: Fields) -> Bool {
    status.text("refuses").hasPrefix("NOREPLICAS")
  }

  /// Waits while `min-replicas-to-write` delays this host's writes. Returns false on a timeout.
  func waitForReplica(_ progress: Progress?) throws -> Bool {
    let end = HostClock.uptimeMilliseconds + Self.replicaSecondsMax * 1000
    while HostClock.uptimeMilliseconds < end {
      let status = Fields(try connection.ask(["HOLDFAST.STATUS"]))
      if !Self.lacksReplica(status) { return true }
      progress?.refresh()
      usleep(100_000)
    }
    return false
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

  /// The number of the last report; 0 if there is none.
  func latestNumber() throws -> Int64 { number(try latest()) }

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

extension JSONFlag {
  /// Throws if a confirmation prompt would corrupt the JSON output.
  func rejectPrompt(isNeeded: Bool) throws {
    if json, isNeeded { throw ValidationError("--json cannot ask for confirmation. Add --yes.") }
  }

  func print(failover: RESPValue) {
    print(failover, or: Timeline(drawing: .forOutput).text(Fields(failover)))
  }
}
