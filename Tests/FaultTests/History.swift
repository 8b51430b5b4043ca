// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Synchronization
import Testing

typealias TimeSpan = ClosedRange<ContinuousClock.Instant>

/// The oracle of the fault suite: what clients asked, what they were told, and the promises that
/// both are judged by. Every value names its writer and its round, so that a reply which belongs to
/// another request is found.
struct History: Sendable {
  /// A session's value, written once and acknowledged.
  struct Write: Sendable {
    let key: String
    let value: String
    /// When it was answered.
    let acknowledged: ContinuousClock.Instant
  }

  /// A read that did not give what was acknowledged.
  struct WrongRead: Sendable {
    let write: Write
    let reply: RESPValue
  }

  /// A number that one client adds to, one by one.
  struct Counter: Sendable {
    var acknowledged: [ContinuousClock.Instant] = []
    /// Answered `UNCERTAIN` or `UNREPLICATED`: it may count or not.
    var uncertain = 0
    /// How many of those must count, because their reply ``provesEffect(_:after:)``.
    var proven = 0
    /// Errors that say that nothing was executed.
    var refused: [String] = []
    /// Replies beyond what this client can have added up.
    var wrongReplies: [Int64] = []
  }

  /// A list that one client appends its rounds to, one by one.
  struct List: Sendable {
    var acknowledged: [Int: ContinuousClock.Instant] = [:]
    var uncertain: Set<Int> = []
    /// Those that must be stored, because their reply ``provesEffect(_:after:)``.
    var proven: Set<Int> = []

    static func element(_ round: Int, of key: String) -> String { "\(key)=\(round)" }
  }

  var guarantees = Guarantees()
  var writes: [Write] = []
  var wrongReads: [WrongRead] = []
  /// Errors that a session's request saw.
  var errors: [String] = []
  /// How often each error of Holdfast's own was answered, by its first word.
  var errorCounts: [String: Int] = [:]
  var requests = 0
  var counters: [String: Counter] = [:]
  var lists: [String: List] = [:]
  var longestWait = Duration.zero
}

extension History {
  /// The longest that a request waits by default, and what a busy machine adds.
  static let longestDefaultWait = Duration.seconds(17)

  /// A stamped write that took no effect is retried until its deadline. An earlier `UNCERTAIN`
  /// therefore means that only the reply was lost.
  func provesEffect(_ reply: RESPValue, after wait: Duration) -> Bool {
    guarantees.isExactlyOnce && reply.errorWord == "UNCERTAIN" && wait < guarantees.deadline
  }

  /// Counts an error reply, and keeps that of a session's request. `UNREPLICATED` is judged by its
  /// count.
  mutating func note(_ reply: RESPValue, to command: String) {
    let word = reply.errorWord ?? "no error"
    errorCounts[word, default: 0] += 1
    let isSession = ["SETEX", "GET"].contains(command)
    if isSession, word != "UNREPLICATED" { errors.append("\(command): \(reply)") }
  }

  /// Judges the history against what the master holds now: no errors for session work, every
  /// acknowledged write there, every reply its own, nothing added up twice or lost, no request
  /// beyond its deadline.
  ///
  /// - Parameters:
  ///   - excused: writes that were acknowledged in these periods may be lost, except with in-sync
  ///     durability.
  ///   - mayLackReplicas: the fault leaves fewer replicas than replicated writes wait for.
  ///   - mayRefuse: for want of a master within their time, requests may have been answered
  ///     `NOMASTER`, and those in flight when it was lost `UNCERTAIN` or `UNREPLICATED`.
  ///   - longest: the longest that any request may have waited.
  func verify(
    at node: Node, excused: [TimeSpan] = [], mayLackReplicas: Bool = false,
    mayRefuse: Bool = false, longest: Duration = longestDefaultWait
  ) async throws {
    try await verify(
      owner: { _ in node }, excused: excused, mayLackReplicas: mayLackReplicas,
      mayRefuse: mayRefuse, longest: longest)
  }

  /// The same for keys that are spread over several masters.
  func verify(
    owner: @escaping KeyOwner, excused: [TimeSpan] = [], mayLackReplicas: Bool = false,
    mayRefuse: Bool = false, longest: Duration = longestDefaultWait
  ) async throws {
    let isTimeout = { (error: String) in ["NOMASTER", "UNCERTAIN"].contains(where: error.contains) }
    #expect(errors.filter { !isTimeout($0) } == [])
    let timeouts = errors.filter(isTimeout)
    expectInTime(mayRefuse || timeouts.isEmpty, "requests timed out: \(timeouts)")
    expectInTime(longestWait <= longest, "a request waited \(longestWait), more than \(longest)")
    if let count = errorCounts["UNREPLICATED"] {
      #expect(guarantees.isReplicated, "\(count) asynchronous writes were UNREPLICATED")
      expectInTime(
        mayLackReplicas || mayRefuse, "\(count) writes were UNREPLICATED despite enough replicas")
    }
    let excused = guarantees.isInSync ? [] : excused
    verifyReplies(excused)
    try await verifyWrites(owner, excused)
    try await verifyCounters(owner, excused)
    try await verifyLists(owner, excused)
  }

  /// The same for a master that sentinels have replaced. After split votes, the next election may
  /// come too late for a request. Without in-sync durability, a second failover may lose writes.
  func verify(
    at node: Node, replacing old: Node, _ recorder: EventRecorder, excused: [TimeSpan] = []
  ) async throws {
    try await verify(
      at: node, excused: recorder.secondFailover(after: old) + excused,
      mayRefuse: recorder.events.contains { $0.channel == "-failover-abort-not-elected" })
  }

  /// Something really was going on.
  func expectWork(atLeast count: Int = 400) {
    #expect(writes.count >= count)
    #expect(counters.values.allSatisfy { !$0.acknowledged.isEmpty })
    #expect(lists.values.allSatisfy { !$0.acknowledged.isEmpty })
  }

  /// How many times something that adds up was answered `UNCERTAIN`.
  var uncertain: Int {
    counters.values.reduce(0) { $0 + $1.uncertain }
      + lists.values.reduce(0) { $0 + $1.uncertain.count }
  }

  private func verifyReplies(_ excused: [TimeSpan]) {
    // What was lost reads as nothing; another's value is never excused.
    let wrong = wrongReads.filter { !excused.cover($0.write.acknowledged) || $0.reply != .null }
    #expect(wrong.map { "\($0.write.key): \($0.reply)" } == [])
    #expect(counters.values.flatMap(\.wrongReplies) == [])
  }

  /// The acknowledged writes that a node does not hold, with what it says instead.
  func lostWrites(at node: Node) async throws -> [(write: Write, reply: RESPValue)] {
    try await lostWrites { _ in node }
  }

  func lostWrites(owner: @escaping KeyOwner) async throws -> [(write: Write, reply: RESPValue)] {
    let replies = try await LabThread.run { [writes] in
      let reader = DirectReader(owner: owner)
      return try writes.map { try reader.command(["GET", $0.key], key: $0.key) }
    }
    return zip(writes, replies).filter { $1 != .text($0.value) }.map { (write: $0, reply: $1) }
  }

  private func verifyWrites(_ owner: @escaping KeyOwner, _ excused: [TimeSpan]) async throws {
    let lost = try await lostWrites(owner: owner).filter {
      !(excused.cover($0.write.acknowledged) && $0.reply == .null)
    }
    #expect(lost.map { "\($0.write.key): \($0.reply)" } == [])
  }

  private func verifyCounters(_ owner: KeyOwner, _ excused: [TimeSpan]) async throws {
    for (key, counter) in counters {
      let value = try await owner(key).query(["GET", key]).integerValue ?? 0
      let acknowledged = counter.acknowledged.count
      let certain = counter.acknowledged.count { !excused.cover($0) }
      #expect(
        Int64(certain)...Int64(acknowledged + counter.uncertain) ~= value,
        "\(key): \(certain) to \(acknowledged) acknowledged, \(counter.uncertain) uncertain")
      #expect(
        counter.proven == 0 || value >= Int64(certain + counter.proven),
        "\(key): UNCERTAIN for a write that took no effect")
    }
  }

  private func verifyLists(_ owner: KeyOwner, _ excused: [TimeSpan]) async throws {
    for (key, list) in lists {
      let elements = try await owner(key).query(["LRANGE", key, "0", "-1"]).elements ?? []
      let rounds = elements.map { element in
        element.text.flatMap { $0.split(separator: "=").last }.flatMap { Int($0) } ?? -1
      }
      let isItsOwn = zip(elements, rounds).allSatisfy { $0 == .text(List.element($1, of: key)) }
      #expect(isItsOwn, "\(key) holds another's elements")
      // One at a time, and none twice.
      #expect(zip(rounds, rounds.dropFirst()).allSatisfy { $0 < $1 }, "\(key): \(rounds)")
      let held = Set(rounds)
      let unasked = held.subtracting(list.acknowledged.keys).subtracting(list.uncertain)
      #expect(unasked.sorted() == [], "\(key): refused, and yet executed")
      let lost = list.acknowledged.filter { !held.contains($0.key) && !excused.cover($0.value) }
      #expect(lost.keys.sorted() == [], "\(key): acknowledged and lost")
      #expect(
        list.proven.subtracting(held) == [], "\(key): UNCERTAIN for a write that took no effect")
    }
  }
}

extension [TimeSpan] {
  fileprivate func cover(_ time: ContinuousClock.Instant) -> Bool {
    contains { $0.contains(time) }
  }
}

extension EventRecorder {
  /// What a promotion that nobody confirms may lose: its replica takes writes from the selection on
  /// for `failover.provisionalMilliseconds`, by default 1200, and what a busy machine adds. Where
  /// the leader dies nothing is promised, so the replica may also lack what it had not received by
  /// then.
  var unconfirmedPromotion: [TimeSpan] {
    guard let selected = first("+selected-slave") else { return [] }
    let from = start + .milliseconds(Int(selected.milliseconds))
    return [(from - .milliseconds(300))...(from + .milliseconds(3700))]
  }

  /// Sentinel may replace the node it has just promoted, though it lives (a sentinel that restarts
  /// its count of a master's silence marks it as down early). That loses asynchronous writes.
  /// Returns the time from the promotion to the last switch, if it happened.
  func secondFailover(after first: Node) -> [TimeSpan] {
    let isOther: (SentinelEvent) -> Bool = {
      $0.channel == "+try-failover" && !$0.payload.hasSuffix(" \(first.port)")
    }
    guard events.contains(where: isOther), let promoted = self.first("+promoted-slave"),
      let last = events.last(where: { $0.channel == "+switch-master" })
    else { return [] }
    // Promoted a second before it is said; the daemon follows a moment after the switch.
    let from = start + .milliseconds(Int(promoted.milliseconds) - 1200)
    return [from...(start + .milliseconds(Int(last.milliseconds) + 300))]
  }

  /// The same where one failover was asked for since that time, whoever was to be replaced: all of
  /// the time from the first one's begin to the last one's end, where there was another one.
  func furtherFailovers(since began: ContinuousClock.Instant) -> [TimeSpan] {
    let events = events.filter { start + .milliseconds(Int($0.milliseconds)) >= began }
    let tries = events.filter { $0.channel == "+try-failover" }
    guard tries.count > 1, let last = events.last(where: { $0.channel == "+switch-master" })
    else { return [] }
    let from = start + .milliseconds(Int(tries[0].milliseconds)) - RecordedTime.replicationLag
    return [from...(start + .milliseconds(Int(last.milliseconds) + 300))]
  }
}

/// A moment of a test's story, noted from within a concurrent body.
final class RecordedTime: Sendable {
  /// What a replica may not have received yet when its master dies.
  static let replicationLag = Duration.milliseconds(500)

  private let noted = Mutex(ContinuousClock.now)

  func mark() { noted.withLock { $0 = .now } }

  var time: ContinuousClock.Instant { noted.withLock { $0 } }

  /// What asynchronous replication may lose where the master ended at this moment.
  /// An answer that was on its way is noted a little later where the machine is busy.
  var lag: TimeSpan { time - Self.replicationLag...time + Self.replicationLag }

  /// From this moment to another.
  func to(_ other: RecordedTime) -> TimeSpan { time...max(time, other.time) }
}
