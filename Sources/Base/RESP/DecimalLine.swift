// SPDX-License-Identifier: Apache-2.0

/// An incremental parser for a decimal number terminated by CR LF. It reads each byte only once.
///
/// As in Redis, a leading zero and "-0" are rejected, so each number has only one form.
struct DecimalLine {
  enum Progress {
    case incomplete
    case complete
    /// The byte before the cursor is not valid at that position.
    case invalid
  }

  private(set) var sign: UInt8 = 0
  private var magnitude: UInt64 = 0
  private var digits: UInt8 = 0
  private var returned = false

  /// Continues parsing at `cursor`, and advances it past the last byte read.
  @inline(__always)
  mutating func read(_ bytes: UnsafeRawBufferPointer, at cursor: inout Int) -> Progress {
    while cursor < bytes.count {
      let byte = bytes[cursor]
      cursor &+= 1
      if returned { return byte == ASCII.lineFeed ? .complete : .invalid }
      let digit = byte &- ASCII.zero
      if digit < 10 {
        // 19 digits fit in 64 bits, and no valid number has more.
        if magnitude == 0 ? digits != 0 : digits == 19 { return .invalid }
        magnitude = magnitude &* 10 &+ UInt64(digit)
        digits &+= 1
      } else if byte == ASCII.carriageReturn {
        if digits == 0 || (magnitude == 0 && sign == ASCII.minus) { return .invalid }
        returned = true
      } else if (byte == ASCII.minus || byte == ASCII.plus) && digits == 0 && sign == 0 {
        sign = byte
      } else {
        return .invalid
      }
    }
    return .incomplete
  }

  /// Reads a whole line that holds a positive number of up to nine digits, as nearly every length
  /// does. For anything else it returns nil and leaves `cursor` unchanged, for ``read(_:at:)``.
  @inline(__always)
  static func readShort(_ bytes: UnsafeRawBufferPointer, at cursor: inout Int) -> Int? {
    guard let base = bytes.baseAddress?.assumingMemoryBound(to: UInt8.self) else { return nil }
    let end = Swift.min(cursor &+ 9, bytes.count &- 2)
    guard cursor < end, base[cursor] &- ASCII.zero &- 1 < 9 else { return nil }
    var (number, position) = (Int(base[cursor] &- ASCII.zero), cursor &+ 1)
    while position < end, ASCII.isDigit(base[position]) {
      number = number &* 10 &+ Int(base[position] &- ASCII.zero)
      position &+= 1
    }
    guard bytes.hasLineEnd(at: position) else { return nil }
    cursor = position &+ 2
    return number
  }

  /// The number, or nil if it does not fit in an `Int64`.
  var value: Int64? {
    if sign != ASCII.minus { return Int64(exactly: magnitude) }
    return magnitude <= Int64.min.magnitude ? Int64(truncatingIfNeeded: 0 &- magnitude) : nil
  }

  /// The number as a length or count; nil if it has a plus sign or is out of range.
  var length: Int? {
    sign == ASCII.plus ? nil : value.map { Int($0) }
  }
}
