// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Platform
import Glibc
import RESP
import Wording

struct Drill: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Run a real switchover and measure its impact.",
    discussion: """
      With --planned, warns about lagging replicas, asks for confirmation, and switches to a \
      replica for all hosts. Meanwhile it writes and reads the key \(DrillLoad.key), which expires \
      after a minute, and checks that no acknowledged write is lost.

      Exits with 1 if the master did not change, a request failed, or writes may be lost.
      """)

  @Flag(help: "Start a switchover.") var planned = false
  @Flag(help: "Only show the report of the last failover.") var report = false
  @Flag(help: "Do not ask for confirmation.") var yes = false
  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func validate() throws {
    guard planned != report else { throw ValidationError("Specify either --planned or --report.") }
    try format.rejectPrompt(isNeeded: planned && !yes)
  }

  func run() throws {
    let failover = PlannedFailover(try common.connect(timeoutSeconds: 60))
    if report { return format.print(failover: try failover.last(after: 0)) }
    let master = try failover.settledMaster()
    let lag = try PlannedFailover.replicaLag(common, format)
    if let lag, !format.json { show("Warning: \(lag)\n") }
    if !yes { try PlannedFailover.confirm(master) }
    let (load, last) = try format.withProgress("Switching over under test traffic") { progress in
      var load = DrillLoad(connection: try common.connect(timeoutSeconds: 60, progress: progress))
      try load.step()
      let ended = try failover.start(from: master, progress, isTimed: lag == nil) {
        guard lag == nil else { return nil }
        return try PlannedFailover.replicaLag(
          on: try common.connect(timeoutSeconds: 60, progress: progress))
      } wait: {
        try load.step()
      }
      progress?.step = "Checking that writes succeed again"
      try load.runUntilWritesFlow()
      // Waits are added to the report when they end, which can be after the failover has.
      return (load, try failover.updated(ended))
    }
    format.print(
      .fields([("requests", load.figures), ("failover", last)]),
      or: Timeline(drawing: .forOutput).text(Fields(last)) + "\n" + load.text)
    if load.isLossy || !PlannedFailover.isDone(last) { throw ExitCode.failure }
  }
}

/// A drill's test traffic: one counter, written and read back as fast as the daemon replies.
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
    let answer = try connection.command(["SET", Self.key, "\(written + 1)", "PX", "60000"])
    var mayBeWritten = false
    if case .error(let text) = answer {
      errors.append(text)
      mayBeWritten = true
    } else {
      written += 1
    }
    let read = try connection.command(["GET", Self.key])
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

  var figures: RESPValue {
    .fields([
      ("sent", .count(requests)), ("failed", .count(errors.count)), ("missing", .count(wrong)),
      ("longest-ms", .integer(longestMilliseconds)),
    ])
  }

  var text: String {
    "Test traffic: \(requests) requests, \(errors.count) failed, \(wrong) acknowledged writes missing\n"
      + "Slowest write and read: \(duration(milliseconds: longestMilliseconds))\n"
      + (errors.first.map { "First error: \(clean($0))\n" } ?? "")
  }
}
