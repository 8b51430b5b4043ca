// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func list(_ reader: inout ArgumentReader) throws(CommandError) -> any SessionWork {
    let user = try reader.user(configuration)
    var first = SessionList.Position(.sessions)
    var count: Int64 = 100
    while let option = try reader.option() {
      switch option {
      case "CURSOR":
        let cursor = try reader.value(of: option)
        if cursor == bytes(0) { continue }
        guard let position = SessionList.Position(cursor: cursor) else {
          throw reader.failure("CURSOR must be 0 or a cursor returned by SESSION.LIST")
        }
        first = position
      case "COUNT": count = try reader.number(of: option, in: 1...1000, unit: "sessions")
      default: throw reader.unknown("CURSOR, COUNT")
      }
    }
    return SessionList(self, user: user, from: first, count: Int(count))
  }
}

/// `SESSION.LIST`: a user's sessions, followed by the attached keys. Redis is read one page at a
/// time, so a large `COUNT` does not block other clients.
struct SessionList: Procedure {
  /// The indexes in the order they are listed. The raw value is the suffix of a cursor.
  enum Index: String, CaseIterable {
    case sessions = ""
    case attached = "-k"
    /// See ``Procedure/findStrandedIndex(of:then:)``.
    case stranded = "-s"
  }

  /// Where a page begins: at a score, after skipping some entries with that score.
  struct Position {
    let index: Index
    var score = bytes("-inf")
    var skip = bytes(0)

    init(_ index: Index) { self.index = index }

    /// Parses `score-skip` and the suffix of the index. Returns nil if the cursor is malformed.
    init?(cursor: [UInt8]) {
      let text = String(decoding: cursor, as: UTF8.self)
      index = Index.allCases.last { text.hasSuffix($0.rawValue) } ?? .sessions
      let parts = cursor.dropLast(index.rawValue.utf8.count)
        .split(separator: UInt8(ascii: "-"), omittingEmptySubsequences: false)
      guard parts.count == 2,
        parts.allSatisfy({
          (1...16).contains($0.count) && $0.allSatisfy { (0x30...0x39).contains($0) }
        })
      else { return nil }
      (score, skip) = (Array(parts[0]), Array(parts[1]))
    }
  }

  private typealias Row = [SessionReply.Field]

  var flow: Flow<Self>
  private let user: [UInt8]
  private let first: Position
  private let count: Int
  private var pages = 0
  private var mayHaveAttachedKeys = true

  init(_ context: SessionContext, user: [UInt8], from first: Position, count: Int) {
    flow = Flow(context)
    self.user = user
    self.first = first
    self.count = count
  }

  /// Reads the first page together with the epochs and the checks for attached keys.
  mutating func begin() -> SessionStep {
    guard first.index == .sessions, let page = reading(count, from: first) else {
      return list(count, from: first, after: [])
    }
    return readEpochs(of: user, along: checkingAttachedKeys(of: user) + [page]) { work, replies in
      guard let answer = replies.last.flatMap(ScriptAnswer.init) else { return .unexpected }
      work.mayHaveAttachedKeys = replies.dropLast().contains { $0 != .integer(0) }
      return work.list(work.count, from: work.first, after: [], page: answer)
    }
  }

  private func key(of index: Index) -> [UInt8]? {
    switch index {
    case .sessions: keys.index(ofUser: user)
    case .attached: keys.attached(toUser: user)
    case .stranded: keys.legacyIndex(ofUser: user)
    }
  }

  private func reading(_ count: Int, from start: Position) -> RedisCall? {
    let size = bytes(min(count, Fragment.pageEntries))
    return key(of: start.index).map {
      RedisCall(UserScript.page, [$0], [start.score, start.skip, size], .read)
    }
  }

  private mutating func list(_ count: Int, from start: Position, after rows: [Row]) -> SessionStep {
    guard let call = reading(count, from: start) else { return .reply(.rows(cursor: "0", rows)) }
    return run(call) { $0.list(count, from: start, after: rows, page: $1) }
  }

  private mutating func list(
    _ count: Int, from start: Position, after rows: [Row], page: ScriptAnswer
  ) -> SessionStep {
    let entries = Array(IndexEntry.all(in: page[0]).prefix(min(count, Fragment.pageEntries)))
    let cursor = page[1].text.map { $0 + start.index.rawValue }
    return describe(entries, in: start.index) { work, found in
      // Expired entries do not count toward `COUNT`.
      let left = count - found.count
      work.pages += 1
      guard let cursor else { return work.list(left, following: start.index, after: rows + found) }
      guard left > 0, !entries.isEmpty, work.pages < Self.pagesMax,
        let next = Position(cursor: bytes(cursor))
      else { return .reply(.rows(cursor: cursor, rows + found)) }
      return work.list(left, from: next, after: rows + found)
    }
  }

  private mutating func list(_ count: Int, following index: Index, after rows: [Row]) -> SessionStep
  {
    let end = SessionStep.reply(.rows(cursor: "0", rows))
    switch index {
    case .sessions:
      return mayHaveAttachedKeys ? list(count, from: Position(.attached), after: rows) : end
    case .attached:
      return findStrandedIndex(of: user) { work, key in
        key == nil ? end : work.list(count, from: Position(.stranded), after: rows)
      }
    case .stranded: return end
    }
  }

  /// An attached key in a session index (key format 1) is skipped if the attached-key index has it
  /// too. Its score there is a deadline, so its creation time is unknown.
  private mutating func describe(
    _ entries: [IndexEntry], in index: Index, then next: @escaping Then<[Row]>
  ) -> SessionStep {
    guard index != .attached else { return describe(entries, then: next) }
    let legacy = entries.filter { $0.attached != nil }.map(\.member)
    let attached = keys.attached(toUser: user)
    return send(legacy.map { .command("ZSCORE", [attached, $0]) }) { work, scores in
      let duplicates = Set(zip(legacy, scores).filter { $1 != .null }.map(\.0))
      let listed = entries.filter { !duplicates.contains($0.member) }
      return work.describe(listed.map { IndexEntry(member: $0.member) }, then: next)
    }
  }

  private mutating func describe(_ entries: [IndexEntry], then next: @escaping Then<[Row]>)
    -> SessionStep
  {
    examineWithSuccessors(entries, of: user, withDetails: true) { work, statuses in
      let live = statuses.filter(\.isLive)
      let attached = live.filter { $0.entry.stored == nil }.map(\.entry.member)
      let about = [work.keys.aboutAttached(toUser: work.user)] + attached
      return work.send(attached.isEmpty ? [] : [.command("HMGET", about).optional]) {
        work, replies in
        var notes = (replies.first?.elements ?? [])[...]
        let rows = live.map {
          Self.row($0, $0.entry.stored == nil ? notes.popFirst()?.bulk : nil)
        }
        return next(&work, rows)
      }
    }
  }

  /// - Parameter about: An attached key's address, a line feed, and its `META`.
  private static func row(_ status: EntryStatus, _ about: [UInt8]?) -> Row {
    let notes = (about ?? [])
      .split(separator: UInt8(ascii: "\n"), maxSplits: 1, omittingEmptySubsequences: false)
      .map { $0.isEmpty ? RESPValue.null : .bulk(Array($0)) }
    let handle = RESPValue.text(IndexMember.handle(of: status.entry.member))
    let values = [handle] + status.details + notes + [.null]
    return zip(["handle", "created", "seen", "ttl", "ip", "meta"], values).map { .init($0, $1) }
  }
}
