// SPDX-License-Identifier: Apache-2.0
import Clocks
import Glibc
import RESP
import Wording

struct Drill: Command {
  static let manual = Manual(
    abstract: "Rehearses a failover: commands one, and measures what apps saw.",
    discussion: """
      A key of its own (holdfast:drill, one minute) is written and read through the socket all the \
      while. Afterwards it is checked that no acknowledged write is missing.

      With --planned it says whether a replica lags, asks, then commands SENTINEL FAILOVER. With \
      --report it shows what the last failover cost, and commands nothing.
      """)

  let common = Common()
  let format = JSONFlag()
  @Flag(help: "Command a failover.") var planned = false
  @Flag(help: "Only report the last failover.") var report = false
  @Flag(help: "Do not ask first.") var yes = false

  func validate() throws {
    guard planned != report else { throw UsageError("give --planned or --report") }
    try format.refuseQuestions(isAsked: planned && !yes)
  }

  func run() throws {
    let failover = PlannedFailover(try common.connect(timeoutSeconds: 60))
    if report { return format.show(try failover.last(after: 0)) }
    let master = try failover.settledMaster()
    if let lag = try PlannedFailover.replicaLag(common), !format.json {
      put("\(lag) See holdfast doctor.\n")
    }
    if !yes { try PlannedFailover.confirm(master) }
    var load = DrillLoad(connection: try common.connect(timeoutSeconds: 60))
    try load.step()
    let ended = try failover.command { try load.step() }
    try load.runUntilWritesFlow()
    // Waits are added to the report when they end, which can be after the failover has.
    let last = try failover.last(after: Fields(ended).number("number") - 1)
    if format.json {
      put(RESPValue.fields([("requests", load.figures), ("failover", last)]).json() + "\n")
    } else {
      show(load.text)
      format.show(last)
    }
    if load.isLossy || !PlannedFailover.isDone(last) { throw ExitCode(1) }
  }
}

/// The load of a drill: one counter, written and read back as fast as the daemon answers.
struct DrillLoad {
  static let key = "holdfast:drill"
  /// A write and read that take longer than this have waited.
  private static let stallMilliseconds: Int64 = 250
  private static let settleMilliseconds: Int64 = 1_500
  private static let recoveryMillisecondsMax: Int64 = 20_000

  let connection: DaemonConnection
  private var written: Int64 = 0
  private var requests = 0
  private var errors: [String] = []
  private var wrong = 0
  private var longestMilliseconds: Int64 = 0

  init(connection: DaemonConnection) { self.connection = connection }

  /// Whether a request failed, or an acknowledged write is missing.
  var isLossy: Bool { wrong > 0 || !errors.isEmpty }

  mutating func step() throws {
    let start = HostClock.uptimeMilliseconds
    let answer = try send(["SET", Self.key, "\(written + 1)", "PX", "60000"])
    var mayBeWritten = false
    if case .error(let text) = answer {
      errors.append(text)
      mayBeWritten = true
    } else {
      written += 1
    }
    let read = try send(["GET", Self.key])
    if case .error(let text) = read {
      errors.append(text)
    } else if mayBeWritten, read.integerValue == written + 1 {
      written += 1
    } else if read.integerValue != written {
      wrong += 1
      // Another client may have written any number there.
      written = min(read.integerValue ?? written, 1 << 53)
    }
    requests += 2
    longestMilliseconds = max(longestMilliseconds, HostClock.uptimeMilliseconds - start)
  }

  /// Continues until writes have succeeded for long enough that the daemon has published its
  /// statistics. With `min-replicas-to-write`, a new master rejects writes until a replica joins.
  mutating func runUntilWritesFlow() throws {
    let deadline = HostClock.uptimeMilliseconds + Self.recoveryMillisecondsMax
    var flowingSince = HostClock.uptimeMilliseconds
    while HostClock.uptimeMilliseconds < min(deadline, flowingSince + Self.settleMilliseconds) {
      let (start, errorCount) = (HostClock.uptimeMilliseconds, errors.count)
      try step()
      let end = HostClock.uptimeMilliseconds
      if errors.count > errorCount || end - start > Self.stallMilliseconds { flowingSince = end }
    }
  }

  private func send(_ words: [String]) throws -> RESPValue {
    do { return try connection.command(words) } catch { throw fail("\(error)", 2) }
  }

  var figures: RESPValue {
    .fields([
      ("sent", .count(requests)), ("failed", .count(errors.count)), ("missing", .count(wrong)),
      ("longest-ms", .integer(longestMilliseconds)),
    ])
  }

  var text: String {
    "This command's own \(requests) requests: \(errors.count) failed, \(wrong) acknowledged writes "
      + "missing, the longest pair took \(longestMilliseconds) ms\n"
      + (errors.first.map { "  the first error: \(clean($0))\n" } ?? "")
  }
}
