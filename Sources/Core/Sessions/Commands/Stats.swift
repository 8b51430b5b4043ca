// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func statistics(_ reader: inout ArgumentReader) throws(CommandError) -> any SessionWork {
    let namespace = reader.request.namespace
    switch reader.keyword(["LOGINS", "FAILURES", "ACTIVE", "DURATION", "USER"]) {
    case "LOGINS": return try logins(&reader)
    case "FAILURES": return try failures(&reader)
    case "ACTIVE":
      let coversAll = reader.keyword(["ALL"]) != nil
      if coversAll { try reader.requireAllNamespaces("ALL") }
      return ActiveCount(flow: Flow(self), namespace: coversAll ? nil : namespace)
    case "DURATION":
      return SessionDurations(
        self, in: namespace,
        scan: Scan(
          pattern: Scan.sessions(keys), keysPerSecond: configuration.scanKeysPerSecond,
          batchMax: Int64(Fragment.pageEntries)))
    case "USER":
      return UserCount(self, user: try reader.user(configuration))
    default:
      throw reader.failure(
        "expected LOGINS from to, FAILURES day, ACTIVE, DURATION, or USER uid")
    }
  }

  private func logins(_ reader: inout ArgumentReader) throws(CommandError) -> any SessionWork {
    guard let first = Day(reader.next()), let last = Day(reader.next()), first <= last,
      last.number - first.number < Day.rangeMax
    else {
      throw reader.failure(
        "LOGINS requires a start and an end date (YYYY-MM-DD) spanning at most \(Day.rangeMax) days"
      )
    }
    let days = (first.number...last.number).map { Day(number: $0).text }
    let fields = ["total:ok", "total:fail", "users"].map { bytes($0) }
    let names = days.map { keys.logins(on: $0, in: reader.request.namespace) }
    return SimpleQuery(self, names.map { .command("HMGET", [$0] + fields) }) { replies in
      .map(
        zip(days, replies).map { day, reply in
          let counts = ["ok", "fail", "users"].enumerated().map { position, name in
            RESPValue.Pair(key: .text(name), value: reply.count(at: position))
          }
          return (day, .map(counts))
        })
    }
  }

  private func failures(_ reader: inout ArgumentReader) throws(CommandError) -> any SessionWork {
    guard let day = Day(reader.next()) else {
      throw reader.failure("FAILURES requires a date (YYYY-MM-DD)")
    }
    var count: Int64 = 10
    while let option = try reader.option() {
      guard option == "COUNT" else { throw reader.unknown("COUNT") }
      count = try reader.number(
        of: option, in: 1...Int64(StatisticsScript.rankedMax), unit: "users and addresses")
    }
    let kinds = ["users", "addresses"]
    let range = [bytes(0), bytes(count - 1), bytes("WITHSCORES")]
    let calls = kinds.map {
      RedisCall.command(
        "ZREVRANGE", [keys.failures(of: $0, on: day.text, in: reader.request.namespace)] + range)
    }
    return SimpleQuery(self, calls) { replies in
      .map(
        zip(kinds, replies).map { kind, reply in
          let words = reply.elements ?? []
          let rows = stride(from: 0, to: words.count - 1, by: 2).map { index in
            let number = words[index + 1].text.flatMap { Int64($0) } ?? 0
            return RESPValue.Pair(key: words[index], value: .integer(number))
          }
          return (kind, .map(rows))
        })
    }
  }
}

extension RESPValue {
  /// A count in the reply to `HMGET`, or 0 if it is missing.
  func count(at position: Int) -> RESPValue {
    .integer(elements?.dropFirst(position).first?.clampedInteger ?? 0)
  }
}

/// `SESSION.STATS ACTIVE`: the number of unexpired sessions, and the most that one user has.
struct ActiveCount: Procedure {
  /// Every host polls this command for its metrics. The limit is slightly above the default of
  /// `sessions.perUserMax`.
  private static let countedMax: Int64 = 1100

  var flow: Flow<Self>
  /// Nil covers all namespaces.
  let namespace: Namespace?

  mutating func begin() -> SessionStep {
    guard let namespace else { return listNamespaces { $0.count(in: $1) } }
    return count(in: [namespace])
  }

  private mutating func count(in namespaces: [Namespace]) -> SessionStep {
    let crowded = RedisCall.command("ZRANGE", [keys.crowded, bytes(0), bytes(9)])
    let calls = [crowded] + namespaces.map(context.countingActive)
    return readEpochs(of: nil, along: calls) { work, replies in
      let counts = replies.dropFirst().compactMap { ScriptAnswer($0)?.integer(0) }
      guard counts.count == namespaces.count else { return .unexpected }
      let users = (replies[0].elements ?? []).prefix(10).compactMap(\.bulk)
        .filter { namespaces.contains(Namespace(ofUser: $0)) }
      let sizes = users.map {
        RedisCall.command("ZCARD", [work.keys.index(ofUser: $0)]).optional
      }
      return work.send(sizes) { work, sizes in
        let indexes = zip(users, sizes).map { (user: $0, size: $1.clampedInteger ?? 0) }
        return work.findLargest(in: indexes.sorted { $0.size > $1.size }[...], above: 0) {
          .reply($0.result(Array(zip(namespaces, counts)), most: $1))
        }
      }
    }
  }

  private func result(
    _ counts: [(namespace: Namespace, active: Int64)], most: Int64
  ) -> SessionReply {
    let total: Int64 = counts.reduce(0) { $0.addingClamped($1.active) }
    let largest: RESPValue = most >= StatisticsScript.crowdedFrom ? .integer(most) : .null
    let layout = RESPValue.text(KeyLayout.braces.rawValue)
    let fields = [("active", .integer(total)), ("largest_user", largest), ("layout", layout)]
    guard namespace == nil else { return .map(fields) }
    let named = counts.filter { $0.namespace.isNamed && $0.active > 0 }
      .map { RESPValue.Pair(key: .bulk($0.namespace.name), value: .integer($0.active)) }
    return .map(fields + [("namespaces", .map(named))])
  }

  /// Counts live sessions, from the largest index down, until no index can have more than `most`.
  private mutating func findLargest(
    in indexes: ArraySlice<(user: [UInt8], size: Int64)>, above most: Int64,
    then next: @escaping Then<Int64>
  ) -> SessionStep {
    guard let index = indexes.first, index.size > most, index.size >= StatisticsScript.crowdedFrom
    else { return next(&self, most) }
    return readEpochs(of: index.user) { work, _ in
      work.countLive(of: index.user, sampleMax: Self.countedMax) { work, count in
        work.findLargest(in: indexes.dropFirst(), above: max(most, count), then: next)
      }
    }
  }
}

/// `SESSION.STATS USER`.
struct UserCount: Procedure {
  var flow: Flow<Self>
  private let user: [UInt8]

  init(_ context: SessionContext, user: [UInt8]) {
    flow = Flow(context)
    self.user = user
  }

  mutating func begin() -> SessionStep {
    scanSessions(of: user, prunes: false) { work, tally in
      work.readDay { work, day, _ in
        let words = [
          work.keys.logins(on: day.text, in: Namespace(ofUser: work.user)),
          bytes("ok:") + work.user, bytes("fail:") + work.user,
        ]
        return work.send([.command("HMGET", words)]) { .reply(Self.reply(tally, logins: $1[0])) }
      }
    }
  }

  private static func reply(_ tally: IndexTally, logins: RESPValue) -> SessionReply {
    .map([
      ("sessions", .integer(tally.count)),
      ("seen", tally.seenMilliseconds > 0 ? .integer(tally.seenMilliseconds) : .null),
      ("logins_ok_today", logins.count(at: 0)), ("logins_fail_today", logins.count(at: 1)),
    ])
  }
}

/// `SESSION.STATS DURATION`: how long a sample of sessions has been in use.
struct SessionDurations: ScanningProcedure {
  /// The sample is limited because a client is waiting for it.
  static let sessionsMax = 10_000
  static let keysMax: Int64 = 50_000
  /// No session lives longer. The cap keeps a damaged session from distorting the mean.
  static let durationMillisecondsMax = SessionKeys.lifetimeMillisecondsMax

  var flow: Flow<Self>
  var scan: Scan
  private let namespace: Namespace
  private var seen = CountedKeys()
  private var durations: [Int64] = []

  init(_ context: SessionContext, in namespace: Namespace, scan: Scan) {
    self.namespace = namespace
    flow = Flow(context, canRestart: false)
    self.scan = scan
  }

  var name: String { "SESSION.STATS" }
  var isEnough: Bool { durations.count >= Self.sessionsMax || scan.examinedCount >= Self.keysMax }

  mutating func visit(_ found: [[UInt8]]) -> SessionStep {
    let stored = found.compactMap { keys.stored(ofSession: $0) }
      .filter { Namespace(ofSession: $0) == namespace && seen.insert($0) }
    guard !stored.isEmpty else { return continueScan() }
    return readEpochsIfNeeded(of: nil) { work in
      let calls = stored.map {
        RedisCall(
          SessionScript.duration, [work.keys.session($0)], work.flow.epochs.arguments, .read)
      }
      return work.send(calls) {
        $0.count($1.compactMap(ScriptAnswer.init).filter { $0.word == .ok })
      }
    }
  }

  /// A user's session counts if it has that user's epoch.
  private mutating func count(_ sessions: [ScriptAnswer]) -> SessionStep {
    let users = sessions.compactMap { $0.bytes(1) }
    let calls = users.map { RedisCall.command("GET", [keys.epoch(ofUser: $0)]).optional }
    return send(calls) { work, replies in
      var epochs = replies[...]
      for session in sessions {
        if session.bytes(1) != nil, epochs.popFirst()?.bulk ?? [] != session.bytes(2) { continue }
        work.durations.append(min(max(0, session.integer(0) ?? 0), Self.durationMillisecondsMax))
      }
      return work.continueScan()
    }
  }

  mutating func finish() -> SessionStep {
    let sorted = durations.sorted()
    let mean = sorted.isEmpty ? 0 : sorted.reduce(0) { $0.addingClamped($1) } / Int64(sorted.count)
    let extent = scan.isDone ? "all sessions found by a scan" : "some of the sessions"
    return .reply(
      .map([
        ("count", .integer(Int64(sorted.count))), ("mean", .integer(mean)),
        ("p50", .integer(Self.percentile(50, of: sorted))),
        ("p95", .integer(Self.percentile(95, of: sorted))),
        ("sample", .text("durations in ms, sampled from \(extent)")),
      ]))
  }

  static func percentile(_ percent: Int, of sorted: [Int64]) -> Int64 {
    guard !sorted.isEmpty else { return 0 }
    return sorted[max(0, (sorted.count * percent + 99) / 100 - 1)]
  }
}
