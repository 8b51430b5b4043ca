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
    if try PlannedFailover.isAnyReplicaBehind(common), !format.json {
      put("\(PlannedFailover.behind) See holdfast doctor.\n")
    }
    if !yes { try PlannedFailover.confirm(master) }
    var load = DrillLoad(connection: try common.connect(timeoutSeconds: 60))
    try load.step()
    let last = try failover.command { try load.step() }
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
