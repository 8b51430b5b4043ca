// SPDX-License-Identifier: Apache-2.0
import Failover

/// Where a running node keeps a time mark.
struct MarkLocation: Equatable, Sendable {
  let database: Int64
  let key: String
}

/// Collects a ``WriteHistory`` from the commands of append-only files. Other nodes wait for the
/// result, so a command causes no allocation.
struct AppendOnlyLog {
  enum Ending: Equatable {
    case complete
    /// The last command or transaction is incomplete.
    case truncated
    /// The command at this offset is malformed. Further commands may follow it.
    case invalid(offset: Int, hidesCommands: Bool)
  }

  private enum Entry {
    case mark(Int64, database: Int64, key: UnsafeRawBufferPointer)
    case registration
  }

  private(set) var lastLocation: MarkLocation?
  private var marks: [Int64] = []
  private var lastRegistration: Int64?
  private var isRegistering = false
  private var writeCount: Int64 = 0
  private var database: Int64 = 0
  /// The entries and other writes of the current transaction. Redis discards an incomplete one.
  private var pendingEntries: [Entry] = []
  private var pendingWriteCount: Int64 = 0
  private var isInTransaction = false
  /// The name points into the file that is being read, as the keys in `pendingEntries` do.
  private var lastKey: (database: Int64, name: UnsafeRawBufferPointer)?

  var history: WriteHistory? {
    lastRegistration.map {
      WriteHistory(
        marks: marks.suffix(WriteHistory.marksMax), lastRegistration: $0,
        laterWriteCount: writeCount)
    }
  }

  /// Reads up to the first incomplete or invalid command.
  mutating func read(_ bytes: UnsafeRawBufferPointer) -> Ending {
    defer {
      if let lastKey {
        let name = String(decoding: lastKey.name, as: UTF8.self)
        lastLocation = MarkLocation(database: lastKey.database, key: name)
      }
      (lastKey, pendingEntries, pendingWriteCount, isInTransaction) = (nil, [], 0, false)
    }
    guard var scanner = LogScanner(bytes) else { return .complete }
    while scanner.next() { handle(scanner) }
    return scanner.ending == .complete && isInTransaction ? .truncated : scanner.ending
  }

  private mutating func handle(_ command: LogScanner) {
    switch command.argumentCount {
    case 1 where command.isNamed("MULTI"): isInTransaction = true
    case 1 where command.isNamed("EXEC"): isInTransaction = false
    case 2 where command.isNamed("SELECT"): database = Self.number(command.second) ?? 0
    case 3 where command.isNamed("PEXPIREAT") && StampKey.matches(bytes: command.second):
      guard let expiry = Self.number(command.last), expiry > 0 else { break }
      let mark = expiry - StampKey.lifetimeMilliseconds
      pendingEntries.append(.mark(mark, database: database, key: command.second))
    // A member without a colon is a daemon's registration. The others count stamps.
    case 4
    where command.isNamed("ZADD") && !command.last.contains(UInt8(ascii: ":"))
      && StampKey.matches(bytes: command.second):
      pendingEntries.append(.registration)
    default: pendingWriteCount += 1
    }
    if !isInTransaction { commit() }
  }

  private mutating func commit() {
    writeCount += pendingWriteCount
    pendingWriteCount = 0
    guard !pendingEntries.isEmpty else { return }
    for entry in pendingEntries {
      switch entry {
      case .registration: isRegistering = true
      case .mark(let mark, let database, let key):
        if isRegistering || lastRegistration == nil { lastRegistration = mark }
        (isRegistering, lastKey) = (false, (database, key))
        guard mark != marks.last else { continue }
        marks.append(mark)
        writeCount = 0
      }
    }
    pendingEntries.removeAll(keepingCapacity: true)
    if marks.count >= 2 * WriteHistory.marksMax { marks.removeFirst(WriteHistory.marksMax) }
  }

  private static func number(_ digits: UnsafeRawBufferPointer) -> Int64? {
    guard digits.count <= 18 else { return nil }
    var number: Int64 = 0
    for digit in digits {
      guard digit &- UInt8(ascii: "0") < 10 else { return nil }
      number = number * 10 + Int64(digit - UInt8(ascii: "0"))
    }
    return number
  }
}
