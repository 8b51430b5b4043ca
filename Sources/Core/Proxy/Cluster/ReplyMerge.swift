// SPDX-License-Identifier: Apache-2.0
import RESP

/// How the replies to the parts of a command become one reply.
enum ReplyMerge {
  /// All parts give the same reply, or there is only one.
  case first
  case sum
  case minimum
  /// `MGET`: the part that has each key of the original command.
  case values(partOfKey: [Int])
  /// `EXEC`: each part is the transaction of one slot.
  case transaction([TransactionPlan.Element])
  /// `KEYS`.
  case keys(countMax: Int)
  /// `PUBSUB CHANNELS`: each name appears once.
  case union
  /// `SCRIPT EXISTS`: a script exists if every master has it.
  case existing
  /// `PUBSUB NUMSUB`: each name is followed by a count, and the counts are added.
  case counts
  /// `INFO`: the texts are joined.
  case text
  case scan(ScanCursor.Step)

  /// The reply of a part that is left out of the result. No real reply is empty.
  static let skipped: [UInt8] = []

  /// For bytes to which a scanner has already applied the configured limits.
  static let limits = ProxyConfiguration().replyLimits

  private static let unexpected = [UInt8].error("ERR a cluster node sent an unexpected reply")

  /// - Parameter isWrite: Whether an error in some parts leaves the command partly executed.
  func merge(_ replies: [[UInt8]], isWrite: Bool, _ version: RESPVersion) -> [UInt8] {
    if case .first = self, replies.count == 1 { return replies[0] }
    if case .transaction(let elements) = self, !replies.allSatisfy(Self.isError) {
      return Self.interleave(elements, replies, version) ?? Self.unexpected
    }
    if let error = Self.error(among: replies, isWrite: isWrite) { return .error(error) }
    if case .values(let partOfKey) = self {
      return Self.interleave(partOfKey, replies) ?? Self.unexpected
    }
    let values = replies.filter { $0 != Self.skipped }.map { reply in
      reply.withUnsafeBytes { RESPValue(reply: $0, limits: Self.limits) } ?? .null
    }
    guard let merged = combine(values) else { return Self.unexpected }
    var bytes: [UInt8] = []
    bytes.write(merged, version)
    return bytes
  }

  static func isError(_ reply: [UInt8]) -> Bool {
    reply.first == UInt8(ascii: "-") || reply.first == UInt8(ascii: "!")
  }

  static func errorText(_ reply: [UInt8]) -> String? {
    guard isError(reply),
      case .error(let text)? = reply.withUnsafeBytes({ RESPValue(reply: $0, limits: limits) })
    else { return nil }
    return text
  }

  /// An error must not claim that nothing was executed if another part was.
  private static func error(among replies: [[UInt8]], isWrite: Bool) -> String? {
    let errors = replies.compactMap(errorText)
    guard let first = errors.first else { return nil }
    let refusals = errors.filter { (ErrorWord(of: $0)?.wasExecuted ?? .no) == .no }
    guard isWrite, refusals.count < replies.count(where: { $0 != skipped }) else { return first }
    guard let refusal = refusals.first else {
      return errors.first { ErrorWord(of: $0) == .uncertain } ?? first
    }
    return ErrorReply.partlyExecuted(code: refusal.prefix { $0 != " " })
  }

  /// Builds the reply to `MGET` from the parts' bytes, without decoding the values.
  private static func interleave(_ partOfKey: [Int], _ replies: [[UInt8]]) -> [UInt8]? {
    var readers = replies.map(ArrayReader.init)
    var bytes: [UInt8] = []
    bytes.reserveCapacity(replies.reduce(0) { $0 + $1.count })
    bytes.writeArrayHeader(partOfKey.count)
    for part in partOfKey {
      guard let value = readers[part].next() else { return nil }
      bytes += value
    }
    return readers.allSatisfy { $0.isAtEnd } ? bytes : nil
  }

  /// Builds the reply to `EXEC`. The commands of a part that failed get its error, so that the
  /// client keeps the other parts' results, which may hold data that they have removed.
  private static func interleave(
    _ elements: [TransactionPlan.Element], _ replies: [[UInt8]], _ version: RESPVersion
  ) -> [UInt8]? {
    var readers = replies.map(ArrayReader.init)
    var bytes: [UInt8] = []
    bytes.writeArrayHeader(elements.count)
    for element in elements {
      let pieces = element.parts.compactMap { part in
        isError(replies[part]) ? replies[part] : readers[part].next().map(Array.init)
      }
      guard pieces.count == element.parts.count else { return nil }
      bytes += element.merge.merge(pieces, isWrite: element.isWrite, version)
    }
    return bytes
  }

  /// Returns nil if a reply has the wrong shape.
  private func combine(_ values: [RESPValue]) -> RESPValue? {
    let integers = values.compactMap(\.integerValue)
    let lists = values.compactMap(\.elements)
    switch self {
    case .first: return values.first
    case .sum:
      guard integers.count == values.count else { return nil }
      return .integer(integers.reduce(0) { $0.addingClamped($1) })
    case .minimum: return integers.count == values.count ? integers.min().map { .integer($0) } : nil
    case .values, .transaction: return nil
    case .keys(let countMax):
      guard lists.count == values.count else { return nil }
      let keys = Array(lists.joined())
      return keys.count > countMax ? .error(ErrorReply.tooManyKeys(countMax)) : .array(keys)
    case .union:
      guard lists.count == values.count else { return nil }
      var seen: Set<[UInt8]> = []
      var names: [RESPValue] = []
      for value in lists.joined() {
        guard case .bulk(let name) = value else { return nil }
        if seen.insert(name).inserted { names.append(value) }
      }
      return .array(names)
    case .existing:
      guard lists.count == values.count, let first = lists.first,
        lists.allSatisfy({ $0.count == first.count })
      else { return nil }
      return .array(
        first.indices.map { index in .integer(lists.contains { $0[index] != .integer(1) } ? 0 : 1) }
      )
    case .counts:
      guard lists.count == values.count, var merged = lists.first,
        lists.allSatisfy({ $0.count == lists[0].count })
      else { return nil }
      for index in stride(from: 1, to: merged.count, by: 2) {
        var total: Int64 = 0
        for list in lists { total = total.addingClamped(list[index].integerValue ?? 0) }
        merged[index] = .integer(total)
      }
      return .array(merged)
    case .text: return .text(values.compactMap(\.text).joined())
    case .scan(let step):
      guard let page = lists.first, page.count == 2,
        let cursor = page[0].text.flatMap({ UInt64($0) }).flatMap(step.cursor(after:))
      else { return nil }
      return .array([.text(String(cursor)), page[1]])
    }
  }
}

/// Reads the encoded elements of an array reply, one after another.
private struct ArrayReader {
  private let reply: [UInt8]
  private var offset: Int

  init(_ reply: [UInt8]) {
    self.reply = reply
    let lineEnd = reply.first == UInt8(ascii: "*") ? reply.firstIndex(of: UInt8(ascii: "\n")) : nil
    offset = lineEnd.map { $0 + 1 } ?? reply.count
  }

  var isAtEnd: Bool { offset == reply.count }

  mutating func next() -> ArraySlice<UInt8>? {
    var scanner = ReplyScanner(limits: ReplyMerge.limits)
    let start = offset
    guard let frame = reply.withUnsafeBytes({ try? scanner.next(in: $0, from: start) }) else {
      return nil
    }
    offset += frame.byteCount
    return reply[start..<offset]
  }
}
