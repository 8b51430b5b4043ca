// SPDX-License-Identifier: Apache-2.0

/// Reads an array of bulk strings, such as the reply to `HMGET`, in place and without allocating.
/// The reply must be complete.
public struct BulkFields {
  private let reply: UnsafeRawBufferPointer
  private var offset = 0
  /// The number of unread elements.
  public private(set) var count: Int

  /// Returns nil if the reply is not an array.
  public init?(_ reply: UnsafeRawBufferPointer) {
    self.reply = reply
    count = 0
    guard let count = Self.line(reply, &offset, UInt8(ascii: "*")), count >= 0 else { return nil }
    self.count = Int(count)
  }

  /// The result of reading one element.
  public enum Element {
    case bytes(UnsafeRawBufferPointer)
    case null
    /// No element is left, or the element is not a bulk string.
    case other
  }

  /// Reads the next element.
  public mutating func next() -> Element {
    guard count > 0 else { return .other }
    count -= 1
    guard let length = Self.line(reply, &offset, UInt8(ascii: "$")) else {
      count = 0
      return .other
    }
    guard length >= 0 else { return .null }
    let end = offset + Int(length)
    guard end + 2 <= reply.count else { return .other }
    defer { offset = end + 2 }
    return .bytes(UnsafeRawBufferPointer(rebasing: reply[offset..<end]))
  }

  /// Parses 1 to 16 decimal digits. Returns nil for any other input.
  public static func number(_ digits: UnsafeRawBufferPointer) -> Int64? {
    guard (1...16).contains(digits.count) else { return nil }
    var value: Int64 = 0
    for digit in digits {
      guard (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(digit) else { return nil }
      value = value * 10 + Int64(digit - UInt8(ascii: "0"))
    }
    return value
  }

  /// Reads a header line of the given type and returns its number, or -1 for any negative number.
  private static func line(
    _ reply: UnsafeRawBufferPointer, _ offset: inout Int, _ type: UInt8
  ) -> Int64? {
    guard offset < reply.count, reply[offset] == type else { return nil }
    let start = offset + 1
    var end = start
    while end < reply.count, reply[end] != ASCII.carriageReturn { end += 1 }
    guard end + 2 <= reply.count, end > start else { return nil }
    offset = end + 2
    if reply[start] == UInt8(ascii: "-") { return -1 }
    return number(UnsafeRawBufferPointer(rebasing: reply[start..<end]))
  }
}
