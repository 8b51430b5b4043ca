// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import TestSupport

@testable import Proxy

/// An app in the simulation: it knows what each of its replies may be. Its keys are its own.
final class SimulatedClient {
  enum Command: Equatable {
    case echo(String)
    case set(Int)
    case get
    case append(Int)
    case increment
    case multi, exec, watch, pop, select
  }

  private enum Outcome {
    case done, unknown, notExecuted
  }

  let number: Int
  let connection: FakeClient
  let usesLeases: Bool
  /// The part of its keys that follows their prefix.
  private let name: String
  /// Bytes it has yet to send.
  var unsent: [UInt8] = []
  private(set) var awaited: [Command] = []
  private(set) var problems: [String] = []
  private(set) var coverage = Coverage()
  private var sequence = 0
  private var isInTransaction = false
  /// What `EXEC` decides about.
  private var queued: [Command] = []
  /// The transaction as its replies have shown it so far.
  private var isReplyInTransaction = false
  /// A command that the next `EXEC` depends on was rejected.
  private var isExecForbidden = false
  private var isWatching = false
  private var wantsOtherDatabase = false
  private var mustSelectAgain = false
  /// Values of `SET` commands that were reported as not executed.
  private var rejectedSets: [Int] = []
  /// What the last `GET` may say: writes that may have been the last one.
  private var possibleValues: Set<String> = ["nil"]
  /// What its log must, and must not hold.
  private var appended: [Int: Outcome] = [:]
  private var counter: Int64 = 0
  private var countedMin: Int64 = 0
  private var countedMax: Int64 = 0
  /// The time of day, in milliseconds.
  var clock: () -> Int64 = { 0 }
  /// Writes that were acknowledged, or may have been executed.
  private var doubtfulUntil: Int64 = .min
  private var written: [(command: Command, isDone: Bool, time: Int64)] = []

  /// - Parameter usesHashTag: Whether all its keys are in one slot, as a transaction needs.
  init(_ number: Int, _ connection: FakeClient, usesLeases: Bool, usesHashTag: Bool = false) {
    name = usesHashTag ? "{\(number)}" : "\(number)"
    self.number = number
    self.connection = connection
    self.usesLeases = usesLeases
  }

  private var register: String { "reg:\(name)" }
  var log: String { "log:\(name)" }
  var count: String { "count:\(name)" }
  var keys: [String] { [register, log, count] }
  var isOwedNothing: Bool { awaited.isEmpty && unsent.isEmpty }

  // MARK: Sending

  func ask(_ random: inout SimulationRandom) {
    sequence += 1
    if mustSelectAgain, !isInTransaction {
      mustSelectAgain = false
      ask(.select)
    }
    let choice = Int.random(in: 0..<(usesLeases ? 13 : 10), using: &random)
    switch choice {
    case 0, 1: ask(.echo("e\(number).\(sequence)"))
    case 2, 3: ask(.set(sequence))
    case 4, 5: ask(.get)
    case 6, 7, 8: ask(.append(sequence))
    case 9: ask(.increment)
    case 10: ask(isInTransaction ? .exec : .multi)
    case 11: ask(isInTransaction ? .exec : .watch)
    default: ask(isInTransaction ? .exec : .pop)
    }
  }

  func askForAnotherDatabase() {
    wantsOtherDatabase = true
    ask(.select)
  }

  /// Ends a transaction it may be in.
  func conclude() {
    if isInTransaction { ask(.exec) }
  }

  private func ask(_ command: Command) {
    let line: String
    switch command {
    case .echo(let text): line = "ECHO \(text)"
    case .set(let value): line = "SET \(register) \(number).\(value)"
    case .get: line = "GET \(register)"
    case .append(let value): line = "APPEND \(log) \(value),"
    case .increment: line = "INCR \(count)"
    case .multi: line = "MULTI"
    case .exec: line = "EXEC"
    case .watch: line = "WATCH w\(name)"
    case .pop: line = "BLPOP q\(name) 1"
    case .select: line = "SELECT 1"
    }
    // `ECHO` in a transaction is queued by the fake as an unknown command: not worth its own rules.
    if isInTransaction, case .echo = command { return }
    if command == .multi { isInTransaction = true }
    if command == .exec { isInTransaction = false }
    awaited.append(command)
    unsent += Rig.bytes([line])
  }

  // MARK: Receiving

  func receive() {
    for reply in connection.replies() {
      guard !awaited.isEmpty else {
        problems.append("\(reply) answers nothing")
        continue
      }
      judge(awaited.removeFirst(), reply)
    }
  }

  private func judge(_ command: Command, _ reply: String) {
    if reply == "+QUEUED" {
      if !isReplyInTransaction { problems.append("queued outside of a transaction") }
      return queued.append(command)
    }
    let outcome: Outcome
    switch reply.split(separator: " ").first ?? "" {
    case "-UNCERTAIN": outcome = .unknown
    case "-NOMASTER", "-OVERLOADED": outcome = .notExecuted
    // On a connection of its own these may pass through.
    case "-BUSY" where usesLeases, "-READONLY" where usesLeases, "-EXECABORT" where usesLeases:
      outcome = .notExecuted
    // A connection that watches keys cannot block on another shard, as after its slot has moved.
    case "-DENIED" where command == .pop && isWatching: outcome = .notExecuted
    default: outcome = .done
    }
    checkConnectionState(command, outcome, reply)
    if command == .exec { return conclude(outcome, reply) }
    settle(command, outcome, outcome == .done ? reply : nil)
  }

  /// Checks that nothing that depends on a rejected `MULTI`, `WATCH` or queued command runs.
  private func checkConnectionState(_ command: Command, _ outcome: Outcome, _ reply: String) {
    if command == .exec {
      if isExecForbidden, reply.hasPrefix("[") { problems.append("EXEC ran after a rejection") }
      (isReplyInTransaction, isExecForbidden, isWatching) = (false, false, false)
      return
    }
    if isReplyInTransaction, outcome == .done {
      problems.append("\(command) ran outside of its transaction")
    }
    if command == .multi { isReplyInTransaction = true }
    if command == .watch, outcome == .done { isWatching = true }
    guard outcome != .done else { return }
    if isReplyInTransaction || command == .watch { isExecForbidden = true }
    if command == .select { mustSelectAgain = true }
    if command == .multi { coverage.count("MULTI rejected") }
    if command == .watch { coverage.count("WATCH rejected") }
  }

  private func conclude(_ outcome: Outcome, _ reply: String) {
    let outcome = reply == "nil" ? .notExecuted : outcome
    if outcome == .done, !reply.hasPrefix("[") { problems.append("EXEC: \(reply)") }
    if outcome == .done { coverage.count("transaction committed") }
    for command in queued { settle(command, outcome, nil) }
    queued = []
  }

  /// `reply`: nil where it says nothing, or is part of another.
  private func settle(_ command: Command, _ outcome: Outcome, _ reply: String?) {
    if outcome == .done, case .increment = command { coverage.count("INCR acknowledged") }
    if outcome == .done, case .pop = command { coverage.count("BLPOP answered") }
    if outcome != .notExecuted { written.append((command, outcome == .done, clock())) }
    switch (command, outcome) {
    case (.echo(let text), _): if reply != text { problems.append("\(reply ?? "") for \(text)") }
    case (.set(let value), .done):
      expect(reply, ["+OK"], command)
      possibleValues = ["\(number).\(value)"]
    case (.set(let value), .unknown): possibleValues.insert("\(number).\(value)")
    case (.set(let value), .notExecuted): rejectedSets.append(value)
    case (.get, .done):
      expect(reply, possibleValues, command)
      // What was read of a promoted node that is given up says nothing about the master.
      if let reply, clock() > doubtfulUntil { possibleValues = [reply] }
    case (.append(let value), _):
      appended[value] = outcome
      if let reply, !reply.hasPrefix(":") { problems.append("\(command): \(reply)") }
    case (.increment, .done):
      countedMin += 1
      countedMax += 1
      guard let reply else { return }
      let value = Int64(reply.dropFirst()) ?? -1
      if value <= counter || value < countedMin || value > countedMax {
        problems.append("INCR gave \(value) after \(counter), \(countedMin) to \(countedMax)")
      }
      counter = value
    case (.increment, .unknown): countedMax += 1
    case (.multi, .done), (.watch, .done), (.select, .done): expect(reply, ["+OK"], command)
    case (.pop, .done): expect(reply, ["nil"], command)
    case (.get, _), (.increment, .notExecuted), (.multi, _), (.watch, _),
      (.pop, _), (.exec, _), (.select, _):
      break
    }
  }

  private func expect(_ reply: String?, _ allowed: Set<String>, _ command: Command) {
    guard let reply, !allowed.contains(reply) else { return }
    problems.append("\(command): \(reply), not one of \(allowed.sorted())")
  }

  // MARK: What may be lost

  /// Writes that were acknowledged since then may be lost, and nothing else. Returns when the last
  /// of them was.
  func forgive(since: Int64) -> Int64? {
    doubtfulUntil = clock() + 100
    var last: Int64?
    for (index, write) in written.enumerated() where write.time >= since && write.isDone {
      switch write.command {
      case .append(let value): appended[value] = .unknown
      case .increment:
        countedMin -= 1
        counter = 0
      case .set: break
      case .echo, .get, .multi, .exec, .watch, .pop, .select: continue
      }
      written[index].isDone = false
      last = write.time
    }
    // The last value that is certain, and all that came after it.
    var values: Set<String> = []
    for write in written.reversed() {
      guard case .set(let value) = write.command else { continue }
      values.insert("\(number).\(value)")
      if write.isDone {
        possibleValues.formUnion(values)
        return last
      }
    }
    possibleValues.formUnion(values.union(["nil"]))
    return last
  }

  // MARK: The end

  /// Compares its "not executed" errors with the commands that Redis ran, and where it ran them.
  func checkRejections(against store: FakeStore) {
    let executed = Set(store.executed)
    for value in rejectedSets where executed.contains("SET \(register) \(number).\(value)") {
      problems.append("SET \(value) was executed")
    }
    if wantsOtherDatabase, keys.contains(where: { store.values[0]?[$0] != nil }) {
      problems.append("a write ran in the wrong database")
    }
  }

  /// Compares what it was told with what the master holds.
  func checkStore(log: String, count: String) {
    let values = log.split(separator: ",").compactMap { Int($0) }
    if values != Array(Set(values)).sorted() { problems.append("twice or out of order: \(log)") }
    let held = Set(values)
    for (value, outcome) in appended {
      switch outcome {
      case .done: if !held.contains(value) { problems.append("APPEND \(value) was lost") }
      case .notExecuted: if held.contains(value) { problems.append("APPEND \(value) was executed") }
      case .unknown: break
      }
    }
    let counted = Int64(count) ?? 0
    if counted < countedMin || counted > countedMax {
      problems.append("count \(counted), not \(countedMin) to \(countedMax)")
    }
  }
}
