// SPDX-License-Identifier: Apache-2.0

extension RESPValue {
  /// The maximum nesting depth of aggregates.
  static let depthMax = 32

  /// Parses the reply that begins at `start` in `bytes`.
  ///
  /// - Returns: The value without its attributes, and the reply's length including them; or nil if
  ///   the reply is incomplete.
  /// - Throws: `ProtocolError` if `ReplyScanner` rejects the reply, or if it is nested more than 32
  ///   levels deep.
  public static func parse(
    _ bytes: UnsafeRawBufferPointer, from start: Int, limits: ScanLimits
  ) throws(ProtocolError) -> (value: RESPValue, byteCount: Int)? {
    // The scanner validates the reply, so the builder does not have to.
    var scanner = ReplyScanner(limits: limits)
    guard let frame = try scanner.next(in: bytes, from: start) else { return nil }
    let reply = bytes[(start + frame.replyOffset)..<(start + frame.byteCount)]
    var builder = ValueBuilder(bytes: UnsafeRawBufferPointer(rebasing: reply))
    return (try builder.readValue(depth: 0), frame.byteCount)
  }

  /// Parses the first reply in `bytes`; nil if it is incomplete, malformed or exceeds a limit.
  package init?(reply bytes: UnsafeRawBufferPointer, limits: ScanLimits = ScanLimits()) {
    guard let parsed = try? Self.parse(bytes, from: 0, limits: limits) else { return nil }
    self = parsed.value
  }
}

/// Builds a value from a reply that the scanner has found valid and complete.
private struct ValueBuilder {
  let bytes: UnsafeRawBufferPointer
  var position = 0

  /// Reads the next value and skips its attributes. ``RESPValue/depthMax`` bounds the recursion.
  mutating func readValue(depth: Int) throws(ProtocolError) -> RESPValue {
    while bytes[position] == ReplyType.attribute {
      position += 1
      _ = try readAggregate(ReplyType.attribute, depth: depth)
    }
    let type = bytes[position]
    position += 1
    switch type {
    case ReplyType.simple: return .simple(readLine())
    case ReplyType.error: return .error(readLine())
    case ReplyType.integer: return .integer(readNumber())
    case ReplyType.boolean: return .boolean(readLine() == "t")
    case ReplyType.double: return .double(Double(readLine()) ?? .nan)
    case ReplyType.bigNumber: return .bigNumber(readLine())
    case ReplyType.bulk: return readBody().map { .bulk($0) } ?? .null
    case ReplyType.bulkError: return .error(String(decoding: readBody() ?? [], as: UTF8.self))
    case ReplyType.verbatim:
      let body = readBody() ?? []
      return .verbatim(String(decoding: body.prefix(3), as: UTF8.self), Array(body.dropFirst(4)))
    case ReplyType.null:
      _ = readLine()
      return .null
    default: return try readAggregate(type, depth: depth)
    }
  }

  private mutating func readAggregate(_ type: UInt8, depth: Int) throws(ProtocolError) -> RESPValue
  {
    let count = Int(readNumber())
    if count < 0 { return .null }
    guard depth < RESPValue.depthMax else { throw .depth }
    let isPaired = type == ReplyType.map || type == ReplyType.attribute
    var elements: [RESPValue] = []
    elements.reserveCapacity(min(isPaired ? 2 * count : count, 16))
    for _ in 0..<(isPaired ? 2 * count : count) { elements.append(try readValue(depth: depth + 1)) }
    if isPaired { return .map(RESPValue.pairs(alternating: elements) ?? []) }
    if type == ReplyType.set { return .set(elements) }
    return type == ReplyType.push ? .push(elements) : .array(elements)
  }

  private mutating func readLine() -> String {
    let end = bytes.firstIndex(of: ASCII.carriageReturn, from: position) ?? bytes.count
    let line = String(decoding: bytes[position..<end], as: UTF8.self)
    position = min(end + 2, bytes.count)
    return line
  }

  /// Reads an optional sign and digits.
  private mutating func readNumber() -> Int64 {
    let isNegative = bytes[position] == ASCII.minus
    if isNegative || bytes[position] == UInt8(ascii: "+") { position += 1 }
    // Accumulate a negative value, so that `Int64.min` fits.
    var number: Int64 = 0
    while bytes[position] != ASCII.carriageReturn {
      number = number &* 10 &- Int64(bytes[position] &- ASCII.zero)
      position += 1
    }
    position = min(position + 2, bytes.count)
    return isNegative ? number : 0 &- number
  }

  /// Reads a length and that many bytes. Returns nil if the length is -1.
  private mutating func readBody() -> [UInt8]? {
    let count = Int(readNumber())
    guard count >= 0 else { return nil }
    let body = Array(bytes[position..<(position + count)])
    position += count + 2
    return body
  }
}
