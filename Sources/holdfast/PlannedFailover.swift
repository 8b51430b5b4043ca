// SPDX-License-Identifier: Apache-2.0
import Clocks
import Failover
import Glibc
import RESP
import Wording

struct HandOver: Command {
  static let manual = Manual(
    name: "failover",
    abstract: "Hands the master's role over to a replica, for all hosts.",
    discussion: """
      Checks first that no replica lags, which would lose what it lacks. Requests wait for some tenths \
      of a second, on every host. Exits with 1 where the master has not changed, or writes may be lost. \
      See also holdfast drill, which measures what apps see.
      """)

  let common = Common()
  let format = JSONFlag()
  @Flag(help: "Also where a replica lags.") var force = false
  @Flag(help: "Do not ask first.") var yes = false

  func validate() throws { try format.refuseQuestions(isAsked: !yes) }

  func run() throws {
    let failover = PlannedFailover(try common.connect(timeoutSeconds: 60))
    let master = try failover.settledMaster()
    if let lag = try PlannedFailover.replicaLag(common), !force {
      throw fail("\(lag) Nothing was done; --force does it all the same.", 1)
    }
    if !yes { try PlannedFailover.confirm(master) }
    let last = try failover.command { usleep(20_000) }
    format.show(last)
    if !PlannedFailover.isDone(last) { throw ExitCode(1) }
  }
}

/// A failover that an operator asks for.
struct PlannedFailover {
  private static let secondsMax: Int64 = 60

  private static let behind =
    "Not every replica that may be promoted has this command's first write after 2 s. One that lags would lose what it "
    + "lacks."

  /// Whether another node has become the master, and no write is known to be lost.
  static func isDone(_ failover: RESPValue) -> Bool {
    let report = Fields(failover)
    return report.text("outcome") == "switched" && report.text("history") == "continued"
      && report.number("possibly-lost-writes") == 0
  }

  /// Why no sentinel is told to fail over; nil: a majority of them answers. `SENTINEL FAILOVER`
  /// asks for no votes, and the others may have agreed on something else meanwhile.
  static func whyTooFewSentinels(_ status: Fields) -> String? {
    let answering = status.number("sentinels-reachable")
    let known = status.number("sentinels-known")
    guard answering > 0 else { return "no sentinel answers, and only a sentinel can hand over" }
    return 2 * answering > known
      ? nil : "only \(answering) of \(known) sentinels answer: bring a majority back first"
  }

  private let connection: DaemonConnection

  init(_ connection: DaemonConnection) { self.connection = connection }

  /// The master's address. Throws where no master could hand over now.
  func settledMaster() throws -> String {
    let status = Fields(try connection.ask(["HOLDFAST.STATUS"]))
    guard status.text("state") == "serving" else {
      throw fail("there is no settled master now: \(status.text("reason"))", 1)
    }
    guard status.isNull("fence") else {
      throw fail("a failover goes on already: \(status.text("fence"))", 1)
    }
    guard status.text("mode") != "fixed" else {
      throw fail("redis.address is one fixed Redis: there is nobody to hand over to", 1)
    }
    if let reason = Self.whyTooFewSentinels(status) { throw fail(reason, 1) }
    return status.text("master")
  }

  /// Describes the promotable replicas that lack a write made now; nil if all have it. A replica
  /// reports `connected` up to a second before the master streams to it, so only a write can tell.
  static func replicaLag(_ common: Common) throws -> String? {
    let connection = try common.connect(timeoutSeconds: 60)
    _ = try connection.ask([
      "HOLDFAST.DURABILITY", "REPLICATED", "REPLICAS", "ALL", "TIMEOUT", "2000",
    ])
    let write = ["SET", DrillLoad.key, "0", "PX", "60000"]
    let answer = try? connection.command(write)
    if case .error(let text) = answer, text.hasPrefix("OOM ") || text.hasPrefix("MISCONF ") {
      throw fail("Redis refuses writes, which says nothing of its replicas: \(text)", 1)
    }
    guard case .error(let text) = answer else { return answer == .simple("OK") ? nil : behind }
    let missing = ReplicaRoster.Missing.all(in: text)
    // Any other error, such as `NOREPLICAS`, leaves open whether the replicas have the write.
    guard !missing.isEmpty else { return "\(behind) The write failed with: \(text)." }
    let replicas = try connection.ask(["HOLDFAST.STATUS"]).dictionary?["replicas"]?.elements ?? []
    let unpromotable = replicas.compactMap(\.dictionary).filter {
      $0["promotable"] == .boolean(false) || $0["promotable"] == .integer(0)
    }.compactMap { $0["address"]?.text }
    let blocking = missing.filter { !$0.isDown && !unpromotable.contains($0.name) }.map(\.name)
    return blocking.isEmpty ? nil : "\(behind) Lagging: \(blocking.joined(separator: ", "))."
  }

  static func confirm(_ master: String) throws {
    put("The master \(master) will hand over to one of its replicas. Go on? [y/N] ")
    guard let answer = readLine(), ["y", "yes"].contains(answer.lowercased()) else {
      throw fail("nothing was done", 1)
    }
  }

  /// Commands the failover and returns its report. Calls `wait` between two looks at it.
  func command(_ wait: () throws -> Void) throws -> RESPValue {
    let before = number(try latest())
    _ = try connection.ask(["HOLDFAST.DRILL", "PLANNED"])
    let end = HostClock.uptimeMilliseconds + Self.secondsMax * 1000
    while HostClock.uptimeMilliseconds < end {
      try wait()
      let last = try latest()
      if number(last) > before, last.map({ Fields($0).text("outcome") }) != "underway" { break }
    }
    return try self.last(after: before)
  }

  /// The last failover, if it came after the one of this number.
  func last(after earlier: Int64) throws -> RESPValue {
    guard let last = try latest(), number(last) > earlier else {
      throw fail("no failover was seen", 1)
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
  /// Throws where a question would stand in the middle of the JSON that a program reads.
  func refuseQuestions(isAsked: Bool) throws {
    if json, isAsked { throw UsageError("with --json nobody is asked: give --yes too") }
  }

  /// Prints one failover.
  func show(_ failover: RESPValue) {
    guard !json else { return put(failover.json() + "\n") }
    let timeline = Timeline(drawing: .forOutput, columns: Terminal.output?.columns ?? 100)
    holdfast.show(timeline.text(Fields(failover)))
  }
}
