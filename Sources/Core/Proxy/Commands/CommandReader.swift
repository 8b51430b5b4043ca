// SPDX-License-Identifier: Apache-2.0
import DequeModule
import RESP
import Sessions

/// Parses queued commands again to find their effects and keys.
///
/// It is a class, because a copy for each call would retain all of its tables.
final class CommandReader {
  let table = CommandTable.standard
  let scriptLoad = CommandTable.standard.find(named: "SCRIPT", "LOAD")
  let configSet = CommandTable.standard.find(named: "CONFIG", "SET")
  let eval = CommandTable.standard.find(named: "EVAL")
  let evalReadOnly = CommandTable.standard.find(named: "EVAL_RO")
  let touches = ["GETEX", "HGETEX"].compactMap { CommandTable.standard.find(named: $0) }
  let hiddenStamps = HiddenStamps()
  let modules = ModuleCommands()
  private let storage = Storage()

  private final class Storage {
    var scanner = RequestScanner(limits: ScanLimits())
  }

  func withArguments<Result>(_ command: [UInt8], _ body: (RequestArguments) -> Result) -> Result {
    command.withUnsafeBytes { frame in
      storage.scanner.reset()
      _ = try? storage.scanner.next(in: frame, from: 0)
      return storage.scanner.arguments.withUnsafeBufferPointer {
        body(RequestArguments(frame: frame, ranges: $0))
      }
    }
  }

  func index(of command: [UInt8]) -> CommandIndex? { withArguments(command) { table.find($0) } }

  func name(of command: [UInt8]) -> String? { index(of: command).map { table[$0].name } }

  func keys(of command: [UInt8]) -> [[UInt8]] {
    withArguments(command) { arguments in
      var keys: [[UInt8]] = []
      guard let index = table.find(arguments) else { return keys }
      table.forEachKey(of: index, arguments: arguments) { keys.append(Array($0)) }
      return keys
    }
  }

  func isLookup(_ command: [UInt8]) -> Bool {
    index(of: command).map { table.facts($0).isLookup } ?? false
  }

  func isWrite(_ command: [UInt8]) -> Bool {
    withArguments(command) { isWrite(table.find($0), $0) }
  }

  /// A command that the table lacks counts as a write, unless the master has flagged it as a read.
  func isWrite(_ index: CommandIndex?, _ arguments: RequestArguments) -> Bool {
    index.map { table.facts($0).isWrite } ?? !modules.isRead(arguments)
  }

  /// Whether a null reply proves that nothing was written. For other commands, null can be the old
  /// value or a script's result.
  func writesNothingWhereNull(_ command: [UInt8]) -> Bool {
    withArguments(command) { arguments in
      guard let index = table.find(arguments), table.facts(index).rule != .script else {
        return false
      }
      return !ReplyContent.returnsOldValue(table[index].name, arguments)
    }
  }

  /// Whether a command runs a script; `SCRIPT LOAD` does not.
  func isScript(_ command: [UInt8]) -> Bool {
    guard let facts = index(of: command).map(table.facts) else { return false }
    return facts.rule == .script && facts.keys == .countedAtTwo
  }

  /// Whether a command is an `XREAD` that waits for entries after `$`. Running it again would skip
  /// the entries that were added in between.
  func waitsAtStreamEnd(_ arguments: RequestArguments) -> Bool {
    guard arguments.matches(0, "XREAD") else { return false }
    let options = arguments.streamOptions
    guard options.block != nil, let streams = options.streams else { return false }
    return (0..<arguments.count).suffix((arguments.count - streams) / 2).contains {
      arguments[$0].elementsEqual("$".utf8)
    }
  }

  func publishes(_ command: [UInt8]) -> Bool {
    ["PUBLISH", "SPUBLISH"].contains(name(of: command))
  }

  func displayName(_ index: CommandIndex) -> String {
    String(table[index].name.map { $0 == "|" ? " " : $0 })
  }

  /// A command for the log: its name and the first part of its first key.
  func summary(of command: [UInt8]) -> String {
    withArguments(command) { arguments in
      guard let index = table.find(arguments) else {
        return ProvisionalWrites.describe(name: "an unknown command", key: nil)
      }
      var first: [UInt8]?
      table.forEachKey(of: index, arguments: arguments) { if first == nil { first = Array($0) } }
      return ProvisionalWrites.describe(name: displayName(index), key: first)
    }
  }

  // MARK: Commands of a link's queue

  func first(of link: Link) -> [UInt8]? {
    guard let entry = link.queue.entries.first else { return nil }
    let name = link.queue.answeredCount - UInt64(entry.answered)
    var place = link.place
    if place.entry != name || place.connection != link.connection {
      place = ReplyCursor(connection: link.connection, entry: name)
    }
    defer { link.place = place }
    return link.queue.firstEntryBytes { entryBytes -> [UInt8]? in
      storage.scanner.reset()
      while let request = try? storage.scanner.next(in: entryBytes, from: place.offset) {
        let end = place.offset + request.byteCount
        if place.index == Int(entry.answered) { return Array(entryBytes[place.offset..<end]) }
        place.index += 1
        place.offset = end
      }
      return nil
    } ?? nil
  }

  /// Returns every unanswered command with the facts that decide its retry.
  ///
  /// - Parameter call: Finds the call of a client's session command by position.
  func unanswered(
    _ queue: InFlightQueue, hasRewrites: Bool, call: (ClientID, UInt64) -> RedisCall?
  ) -> [LostCommand] {
    var lost: [LostCommand] = []
    var offset = queue.firstOffset
    for entry in queue.entries {
      defer { offset += entry.byteCount }
      var index = 0
      forEachCommand(queue, offset..<offset + entry.byteCount) { start, frame, arguments in
        defer { index += 1 }
        guard index >= Int(entry.answered) else { return }
        let due = DueReply(
          client: entry.client, position: entry.position + UInt64(index), kind: entry.kind,
          isSilent: entry.isSilent,
          // The entry was charged as a whole, and each command releases its own part.
          releasedBytes: frame.count + (index == Int(entry.answered) ? start : 0),
          sentMicroseconds: entry.sentMicroseconds)
        let facts = facts(
          arguments, of: due.client, wasSent: offset + start + frame.count <= queue.sentOffset,
          hasRewrites: hasRewrites,
          call: due.kind == .sessionCall ? call(due.client, due.position) : nil)
        lost.append(LostCommand(due: due, bytes: Array(frame), facts: facts))
      }
    }
    return lost
  }

  /// Passes each command that has unsent bytes to `body`, until that returns false.
  ///
  /// - Parameter handlesEntry: Returns true if it has handled a whole unsent entry without parsing.
  func forEachUnsent(
    _ queue: InFlightQueue, handlesEntry: (InFlightEntry, _ number: UInt64) -> Bool,
    command body: (InFlightEntry, _ number: UInt64, _ unsentBytes: Int, RequestArguments) -> Bool
  ) {
    var (next, continues) = (queue.firstUnsent, true)
    while continues, next.index < queue.entries.count {
      let (entry, offset) = (queue.entries[next.index], next.offset)
      (next.index, next.offset) = (next.index + 1, offset + entry.byteCount)
      if offset >= queue.sentOffset, handlesEntry(entry, next.number) {
        next.number += UInt64(entry.count)
        continue
      }
      forEachCommand(queue, offset..<offset + entry.byteCount) { start, frame, arguments in
        let unsent = min(frame.count, offset + start + frame.count - queue.sentOffset)
        if continues, unsent > 0 { continues = body(entry, next.number, unsent, arguments) }
        next.number += 1
      }
    }
  }

  /// - Parameter body: Receives each command's offset in the entry, and its bytes.
  private func forEachCommand(
    _ queue: InFlightQueue, _ entry: Range<Int>,
    _ body: (_ start: Int, _ frame: UnsafeRawBufferPointer, RequestArguments) -> Void
  ) {
    queue.withBytes(from: entry.lowerBound) { bytes in
      let entry = UnsafeRawBufferPointer(rebasing: bytes[..<entry.count])
      var start = 0
      storage.scanner.reset()
      while start < entry.count, let request = try? storage.scanner.next(in: entry, from: start) {
        let frame = UnsafeRawBufferPointer(rebasing: entry[start..<start + request.byteCount])
        storage.scanner.arguments.withUnsafeBufferPointer {
          body(start, frame, RequestArguments(frame: frame, ranges: $0))
        }
        start += request.byteCount
      }
    }
  }

  // MARK: Retry facts

  /// - Parameters:
  ///   - hasRewrites: Whether some scripts are the daemon's own ``CommandRewrites``.
  ///   - call: The call, if the command belongs to a session command.
  func facts(
    _ command: [UInt8], of client: ClientID, wasSent: Bool, hasRewrites: Bool, call: RedisCall?
  ) -> Unanswered {
    withArguments(command) {
      facts($0, of: client, wasSent: wasSent, hasRewrites: hasRewrites, call: call)
    }
  }

  /// The facts of a command on a cluster, where a script must declare all the keys that it uses.
  func factsWithinSlot(_ command: [UInt8], of client: ClientID) -> Unanswered {
    withArguments(command) { arguments in
      var facts = facts(arguments, of: client, wasSent: true, hasRewrites: false, call: nil)
      guard facts.keys == .any, let index = table.find(arguments) else { return facts }
      var declared = KeyHashes.none
      table.forEachKey(of: index, arguments: arguments) { declared.insert(Self.hash($0)) }
      if declared != .none { (facts.keys, facts.sources) = (declared, declared) }
      return facts
    }
  }

  private func facts(
    _ arguments: RequestArguments, of client: ClientID, wasSent: Bool, hasRewrites: Bool,
    call: RedisCall?
  ) -> Unanswered {
    if let call { return facts(of: call, arguments, client, wasSent) }
    let index = table.find(arguments)
    let facts = index.map { table.facts($0) }
    var keys = KeyHashes.none
    if let index {
      table.forEachKey(of: index, arguments: arguments) { keys.insert(Self.hash($0)) }
    }
    let isRewritten =
      hasRewrites && arguments.matches(0, "EVAL")
      && arguments.argument(1).map(CommandRewrites.isSettling) ?? false
    if facts?.namesItsKeys != true && !isRewritten || keys == .none { keys = .any }
    let replay =
      isRewritten
      ? .settling
      : index.map { table.replayClass(of: $0, arguments: arguments) }
        ?? (modules.isRead(arguments) ? .read : .once)
    return Unanswered(
      client: client, replay: waitsAtStreamEnd(arguments) ? .once : replay,
      isWrite: isWrite(index, arguments), wasSent: wasSent,
      keys: keys,
      sources: replay == .read
        ? keys : index.map { sources(of: $0, arguments) } ?? .none,
      effect: isRewritten
        ? WriteEffect(ofRewritten: arguments)
        : index.map { WriteEffect(of: $0, replay, in: table) } ?? .other,
      retryReply: isRewritten
        ? RetryReply(ofRewritten: arguments)
        : index.map { RetryReply(of: $0, arguments, in: table) } ?? .mayDiffer)
  }

  private func facts(
    of call: RedisCall, _ arguments: RequestArguments, _ client: ClientID, _ wasSent: Bool
  ) -> Unanswered {
    var keys = call.keyCount > 0 ? KeyHashes.none : .any
    for index in 3..<3 + call.keyCount {
      if let key = arguments.argument(index) { keys.insert(Self.hash(key)) }
    }
    return Unanswered(
      client: client, replay: call.replayClass, isWrite: call.isWrite, wasSent: wasSent, keys: keys,
      sources: call.replayClass == .read ? keys : .none)
  }

  /// The keys whose values determine a write's reply or what it stores elsewhere.
  private func sources(of index: CommandIndex, _ arguments: RequestArguments) -> KeyHashes {
    guard table.facts(index).rule != .sort else { return .any }
    var sources = KeyHashes.none
    table.forEachSource(of: index, arguments: arguments) { sources.insert(Self.hash($0)) }
    return sources
  }

  private static func hash(_ key: UnsafeRawBufferPointer) -> Int {
    var hasher = Hasher()
    hasher.combine(bytes: key)
    return hasher.finalize()
  }
}

/// An unanswered command of a lost connection.
struct LostCommand {
  let due: DueReply
  let bytes: [UInt8]
  var facts: Unanswered
}
