// SPDX-License-Identifier: Apache-2.0
import Glibc

/// Steps through the commands of an append-only file (`aof.c`, `loadSingleAppendOnlyFile`).
struct LogScanner {
  private static let lengthMax = 1 << 40

  private let bytes: UnsafePointer<UInt8>
  private let count: Int
  private var offset = 0
  private var name = UnsafeRawBufferPointer(start: nil, count: 0)
  /// The current command's second and last arguments.
  private(set) var second = UnsafeRawBufferPointer(start: nil, count: 0)
  private(set) var last = UnsafeRawBufferPointer(start: nil, count: 0)
  private(set) var argumentCount = 0
  /// Why ``next()`` has returned false.
  private(set) var ending = AppendOnlyLog.Ending.complete

  /// Returns nil for an empty file.
  init?(_ file: UnsafeRawBufferPointer) {
    guard let start = file.baseAddress else { return nil }
    (bytes, count) = (start.assumingMemoryBound(to: UInt8.self), file.count)
  }

  func isNamed(_ text: StaticString) -> Bool {
    guard name.count == text.utf8CodeUnitCount, let start = name.baseAddress else { return false }
    return memcmp(start, text.utf8Start, name.count) == 0
  }

  /// Returns whether there is another complete command.
  mutating func next() -> Bool {
    while offset < count, bytes[offset] == UInt8(ascii: "#") {
      while offset < count, bytes[offset] != UInt8(ascii: "\n") { offset += 1 }
      offset += 1
    }
    guard offset < count else { return false }
    let start = offset
    if readCommand() { return true }
    ending = offset >= count ? .truncated : .invalid(offset: start, hidesCommands: hasMoreCommands)
    return false
  }

  private var hasMoreCommands: Bool {
    (offset..<max(offset, count - 2)).contains {
      bytes[$0] == UInt8(ascii: "\r") && bytes[$0 + 1] == UInt8(ascii: "\n")
        && bytes[$0 + 2] == UInt8(ascii: "*")
    }
  }

  /// After a failure, the offset is that of the unexpected byte, or beyond the file's end.
  private mutating func readCommand() -> Bool {
    guard let total = readLength(after: UInt8(ascii: "*")), total > 0 else { return false }
    argumentCount = 0
    while argumentCount < total {
      guard let length = readLength(after: UInt8(ascii: "$")) else { return false }
      let start = offset
      offset += length
      guard readLineEnding() else { return false }
      last = UnsafeRawBufferPointer(start: bytes + start, count: length)
      if argumentCount == 0 { name = last } else if argumentCount == 1 { second = last }
      argumentCount += 1
    }
    return true
  }

  private mutating func readLength(after prefix: UInt8) -> Int? {
    guard read(prefix) else { return nil }
    var length = 0
    while offset < count, length < Self.lengthMax, bytes[offset] &- UInt8(ascii: "0") < 10 {
      length = length * 10 + Int(bytes[offset] - UInt8(ascii: "0"))
      offset += 1
    }
    return readLineEnding() ? length : nil
  }

  private mutating func readLineEnding() -> Bool {
    read(UInt8(ascii: "\r")) && read(UInt8(ascii: "\n"))
  }

  private mutating func read(_ byte: UInt8) -> Bool {
    guard offset < count, bytes[offset] == byte else { return false }
    offset += 1
    return true
  }
}
