// SPDX-License-Identifier: Apache-2.0

/// Appends encoded replies and requests to a buffer. In RESP2, a RESP3-only type is written as its
/// usual RESP2 equivalent.
extension Array where Element == UInt8 {
  /// Writes a simple string. `text` must not contain CR or LF.
  @inlinable
  public mutating func writeSimple(_ text: StaticString) {
    append(UInt8(ascii: "+"))
    text.withUTF8Buffer { append(contentsOf: $0) }
    writeLineEnd()
  }

  /// Writes a simple string, replacing CR and LF with spaces.
  @_disfavoredOverload
  public mutating func writeSimple(_ text: String) {
    writeLine(UInt8(ascii: "+"), text)
  }

  /// Writes an error, replacing CR and LF with spaces. `text` begins with the error code.
  public mutating func writeError(_ text: String) {
    writeLine(UInt8(ascii: "-"), text)
  }

  /// Writes an integer.
  public mutating func writeInteger(_ value: Int64) {
    writeNumberLine(UInt8(ascii: ":"), value)
  }

  /// Writes `text` as a UTF-8 bulk string.
  public mutating func writeBulk(_ text: String) {
    var text = text
    text.withUTF8 { writeBulk(UnsafeRawBufferPointer($0)) }
  }

  /// Writes a bulk string.
  public mutating func writeBulk(_ bytes: UnsafeRawBufferPointer) {
    writeNumberLine(UInt8(ascii: "$"), Int64(bytes.count))
    append(contentsOf: bytes)
    writeLineEnd()
  }

  /// Writes a bulk string.
  public mutating func writeBulk(_ bytes: [UInt8]) {
    bytes.withUnsafeBytes { writeBulk($0) }
  }

  /// Writes a null: `_` in RESP3, or `$-1` in RESP2.
  public mutating func writeNull(_ version: RESPVersion) {
    switch version {
    case .two: append(contentsOf: "$-1\r\n".utf8)
    case .three: append(contentsOf: "_\r\n".utf8)
    }
  }

  /// Writes a null array: `_` in RESP3, or `*-1` in RESP2.
  public mutating func writeNullArray(_ version: RESPVersion) {
    switch version {
    case .two: append(contentsOf: "*-1\r\n".utf8)
    case .three: append(contentsOf: "_\r\n".utf8)
    }
  }

  /// Writes the header of an array of `count` elements.
  public mutating func writeArrayHeader(_ count: Int) {
    writeNumberLine(UInt8(ascii: "*"), Int64(count))
  }

  /// Writes the header of a map. In RESP2, this is an array of twice as many elements.
  public mutating func writeMapHeader(_ pairs: Int, _ version: RESPVersion) {
    switch version {
    case .two: writeArrayHeader(2 * pairs)
    case .three: writeNumberLine(UInt8(ascii: "%"), Int64(pairs))
    }
  }

  /// Writes the header of a set of `count` elements. In RESP2, this is an array.
  public mutating func writeSetHeader(_ count: Int, _ version: RESPVersion) {
    switch version {
    case .two: writeArrayHeader(count)
    case .three: writeNumberLine(UInt8(ascii: "~"), Int64(count))
    }
  }

  /// Writes the header of a push of `count` elements. In RESP2, this is an array.
  public mutating func writePushHeader(_ count: Int, _ version: RESPVersion) {
    switch version {
    case .two: writeArrayHeader(count)
    case .three: writeNumberLine(UInt8(ascii: ">"), Int64(count))
    }
  }

  /// Writes a double in its shortest form that round-trips. In RESP2, this is a bulk string.
  public mutating func writeDouble(_ value: Double, _ version: RESPVersion) {
    var text = value.isNaN ? "nan" : value.description
    if text.hasSuffix(".0") { text.removeLast(2) }
    switch version {
    case .two: writeBulk(text)
    case .three: writeLine(UInt8(ascii: ","), text)
    }
  }

  /// Writes a boolean. In RESP2, this is the integer 1 or 0.
  public mutating func writeBoolean(_ value: Bool, _ version: RESPVersion) {
    switch version {
    case .two: writeInteger(value ? 1 : 0)
    case .three: append(contentsOf: value ? "#t\r\n".utf8 : "#f\r\n".utf8)
    }
  }

  /// Writes a verbatim string in the `txt` format. In RESP2, this is a bulk string.
  public mutating func writeVerbatim(_ text: String, _ version: RESPVersion) {
    writeVerbatim(Array(text.utf8), version)
  }

  /// Writes a verbatim string in the `txt` format. In RESP2, this is a bulk string.
  public mutating func writeVerbatim(_ text: [UInt8], _ version: RESPVersion) {
    switch version {
    case .two: writeBulk(text)
    case .three:
      writeNumberLine(UInt8(ascii: "="), Int64(text.count + 4))
      append(contentsOf: "txt:".utf8)
      append(contentsOf: text)
      writeLineEnd()
    }
  }

  /// Writes a request as an array of bulk strings.
  public mutating func writeCommand(_ arguments: [String]) {
    writeArrayHeader(arguments.count)
    for argument in arguments { writeBulk(argument) }
  }

  /// Writes a request as an array of bulk strings.
  public mutating func writeCommand(_ arguments: [[UInt8]]) {
    writeArrayHeader(arguments.count)
    for argument in arguments { writeBulk(argument) }
  }

  @inlinable
  mutating func writeLineEnd() {
    append(0x0D)
    append(0x0A)
  }

  private mutating func writeLine(_ type: UInt8, _ text: String) {
    append(type)
    for byte in text.utf8 {
      append(byte == ASCII.carriageReturn || byte == ASCII.lineFeed ? 0x20 : byte)
    }
    writeLineEnd()
  }

  private mutating func writeNumberLine(_ type: UInt8, _ value: Int64) {
    withUnsafeTemporaryAllocation(byteCount: numberLineBytesMax, alignment: 8) { line in
      let start = putNumberLine(type, value, in: line, endingAt: line.count)
      append(contentsOf: UnsafeRawBufferPointer(rebasing: line[start...]))
    }
  }
}

/// Enough room for a type byte, a sign, 19 digits and CR LF.
let numberLineBytesMax = 24

/// Writes a type byte, a number and CR LF backward from `end`. Returns the line's start offset.
func putNumberLine(
  _ type: UInt8, _ value: Int64, in buffer: UnsafeMutableRawBufferPointer, endingAt end: Int
) -> Int {
  var start = end - 2
  buffer[start] = ASCII.carriageReturn
  buffer[start + 1] = ASCII.lineFeed
  var rest = value.magnitude
  repeat {
    start -= 1
    buffer[start] = ASCII.zero + UInt8(truncatingIfNeeded: rest % 10)
    rest /= 10
  } while rest != 0
  if value < 0 {
    start -= 1
    buffer[start] = ASCII.minus
  }
  start -= 1
  buffer[start] = type
  return start
}
