// SPDX-License-Identifier: Apache-2.0
import Failover

/// Where a running node keeps a time mark.
struct MarkLocation: Equatable, Sendable {
  let database: Int64
  let key: String
}

/// Collects a ``WriteHistory`` from the commands of append-only files.
struct AppendOnlyLog {
  private enum Entry {
    case mark(Int64, MarkLocation)
    case registration
  }

  private(set) var lastLocation: MarkLocation?
  private var marks: [Int64] = []
  private var lastRegistration: Int64?
  private var isRegistering = false
  private var writeCount: Int64 = 0
  private var database: Int64 = 0
  /// The entries and other writes of the current transaction. Redis discards an incomplete one.
  private var pending: (entries: [Entry], writeCount: Int64) = ([], 0)
  private var isInTransaction = false

  var history: WriteHistory? {
    lastRegistration.map {
      WriteHistory(
        marks: marks.suffix(WriteHistory.marksMax), lastRegistration: $0,
        laterWriteCount: writeCount)
    }
  }

  /// Reads up to the first incomplete or invalid command.
  mutating func read(_ bytes: UnsafeRawBufferPointer) {
    var (offset, arguments) = (0, [Slice<UnsafeRawBufferPointer>]())
    while offset < bytes.count {
      if bytes[offset] == UInt8(ascii: "#") {
        offset = (bytes[offset...].firstIndex(of: UInt8(ascii: "\n")) ?? bytes.count) + 1
        continue
      }
      guard let count = Self.length(after: "*", bytes, &offset), count > 0 else { return }
      arguments.removeAll(keepingCapacity: true)
      for index in 0..<count {
        guard let length = Self.length(after: "$", bytes, &offset),
          length + 2 <= bytes.count - offset
        else { return }
        if index < 4 { arguments.append(bytes[offset..<offset + length]) }
        offset += length + 2
      }
      handle(arguments)
    }
  }

  private mutating func handle(_ arguments: [Slice<UnsafeRawBufferPointer>]) {
    func text(_ index: Int) -> String {
      String(decoding: UnsafeRawBufferPointer(rebasing: arguments[index]), as: UTF8.self)
    }
    switch (text(0), arguments.count) {
    case ("MULTI", _): isInTransaction = true
    case ("EXEC", _): isInTransaction = false
    case ("SELECT", 2): database = Int64(text(1)) ?? 0
    case ("PEXPIREAT", 3) where StampKey.matches(arguments[1]):
      guard let expiry = Int64(text(2)), expiry > 0 else { break }
      let location = MarkLocation(database: database, key: text(1))
      pending.entries.append(.mark(expiry - StampKey.lifetimeMilliseconds, location))
    // Only the members that count stamps contain a colon.
    case ("ZADD", 4)
    where StampKey.matches(arguments[1]) && !arguments[3].contains(UInt8(ascii: ":")):
      pending.entries.append(.registration)
    default: pending.writeCount += 1
    }
    if !isInTransaction { commit() }
  }

  private mutating func commit() {
    writeCount += pending.writeCount
    for entry in pending.entries {
      switch entry {
      case .registration: isRegistering = true
      case .mark(let mark, let location):
        if isRegistering || lastRegistration == nil { lastRegistration = mark }
        (isRegistering, lastLocation) = (false, location)
        guard mark != marks.last else { continue }
        marks.append(mark)
        writeCount = 0
      }
    }
    pending = ([], 0)
    if marks.count >= 2 * WriteHistory.marksMax { marks.removeFirst(WriteHistory.marksMax) }
  }

  private static func length(
    after prefix: Unicode.Scalar, _ bytes: UnsafeRawBufferPointer, _ offset: inout Int
  ) -> Int? {
    guard offset < bytes.count, bytes[offset] == UInt8(ascii: prefix) else { return nil }
    var length = 0
    offset += 1
    while offset < bytes.count, length <= bytes.count, bytes[offset] &- UInt8(ascii: "0") < 10 {
      length = length * 10 + Int(bytes[offset] - UInt8(ascii: "0"))
      offset += 1
    }
    offset += 2
    return offset <= bytes.count && bytes[offset - 1] == UInt8(ascii: "\n") ? length : nil
  }
}
