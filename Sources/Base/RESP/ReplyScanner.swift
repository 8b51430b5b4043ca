// SPDX-License-Identifier: Apache-2.0

/// The size and type of one scanned reply.
@frozen
public struct Frame: Sendable {
  /// The reply's length in bytes, including any attributes that precede it.
  public let byteCount: Int
  /// The reply's type byte, after any attributes.
  public let type: UInt8
  /// The offset of the reply itself, after any attributes.
  public let replyOffset: Int

  /// Whether it is a push message rather than the reply to a request.
  @inlinable public var isPush: Bool { type == UInt8(ascii: ">") }
  /// Whether it is a simple or bulk error.
  @inlinable public var isError: Bool { type == UInt8(ascii: "-") || type == UInt8(ascii: "!") }
}

/// Finds RESP2 and RESP3 replies in a byte stream.
///
/// A single counter of outstanding elements tracks all nesting, so it uses constant memory. It
/// takes linear time regardless of how the stream is split. After an error, the scanner is unusable
/// until `reset()` is called.
public struct ReplyScanner: Sendable {
  private let limits: ScanLimits
  private var state = State()
  /// `discard(of:)` keeps an incomplete line up to this length, so that it can still be checked.
  private static let checkedLineBytesMax = 4096

  private enum Phase {
    case type, length, count, integer, line, lineFeed, body
  }

  private struct State {
    var phase = Phase.type
    /// The type of the element that is being read.
    var type: UInt8 = 0
    /// The type of the reply itself; 0 while only attributes have been read.
    var replyType: UInt8 = 0
    var replyOffset = 0
    /// The offset of the next byte to scan, from the reply's start.
    var offset = 0
    var elementsDue = 1
    var number = DecimalLine()
    /// The length of the current bulk string's body.
    var bodyCount = 0
    /// Where the content of a line begins, from the reply's start.
    var lineOffset = 0
  }

  /// Creates a scanner for the start of a stream.
  public init(limits: ScanLimits) {
    self.limits = limits.clamped
  }

  /// The minimum total length of the incomplete reply, or 0 if it is unknown.
  public var bytesNeeded: Int {
    state.phase == .body ? state.offset + state.bodyCount + 2 : 0
  }

  /// How many bytes of the incomplete reply will not be scanned again; tests rely on it.
  var scannedByteCount: Int { state.offset }

  /// Discards the state of a partly scanned reply.
  public mutating func reset() {
    state = State()
  }

  /// Returns how many of the incomplete reply's first `byteCount` bytes the caller may discard. The
  /// reply then starts after them, and the frame that `next` finds covers only the remainder.
  public mutating func discard(of byteCount: Int) -> Int {
    var count = state.offset
    switch state.phase {
    case .body:
      let skipped = min(max(0, byteCount - count), state.bodyCount)
      state.bodyCount -= skipped
      count += skipped
      // The format prefix can no longer be checked.
      if state.type == ReplyType.verbatim { state.type = ReplyType.bulk }
    case .line where count - state.lineOffset > Self.checkedLineBytesMax:
      // Only text is this long, and text is not checked.
      state.type = ReplyType.simple
    case .line, .lineFeed: count = min(count, state.lineOffset)
    case .type, .length, .count, .integer: break
    }
    state.offset = max(0, state.offset - count)
    state.lineOffset = max(0, state.lineOffset - count)
    state.replyOffset = 0
    return count
  }

  /// Scans the reply that begins at `start` in `bytes`, resuming an incomplete one.
  ///
  /// - Returns: The frame, or nil if more bytes are needed. In that case, call again with more
  ///   bytes and with `start` at the beginning of the same reply, which may have moved.
  /// - Throws: `ProtocolError` if the reply is malformed or exceeds a limit.
  public mutating func next(
    in bytes: UnsafeRawBufferPointer, from start: Int
  ) throws(ProtocolError) -> Frame? {
    precondition(start >= 0 && start <= bytes.count, "the reply starts outside of the bytes")
    if state.phase == .type, state.offset == 0, state.replyType == 0, state.elementsDue == 1,
      let end = endOfWholeString(bytes, start), end &- start <= shortestLimit
    {
      return Frame(byteCount: end &- start, type: bytes[start], replyOffset: 0)
    }
    return try scanStepwise(bytes, start)
  }

  /// Returns the end of a bulk or simple string that has arrived completely, as most replies are.
  /// Returns nil for anything else, including a malformed string.
  @inline(__always)
  private func endOfWholeString(_ bytes: UnsafeRawBufferPointer, _ start: Int) -> Int? {
    guard start < bytes.count else { return nil }
    var cursor = start &+ 1
    if bytes[start] == ReplyType.bulk, let length = DecimalLine.readShort(bytes, at: &cursor) {
      cursor &+= length
    } else if bytes[start] == ReplyType.simple {
      cursor = bytes.firstIndex(of: ASCII.carriageReturn, from: cursor) ?? bytes.count
    } else {
      return nil
    }
    return cursor &+ 2 <= bytes.count && bytes.hasLineEnd(at: cursor) ? cursor &+ 2 : nil
  }

  /// A string of at most this many bytes is within all limits.
  @inline(__always) private var shortestLimit: Int {
    Swift.min(limits.frameBytesMax, Swift.min(limits.bulkBytesMax, limits.lineBytesMax))
  }

  @inline(never)
  private mutating func scanStepwise(
    _ bytes: UnsafeRawBufferPointer, _ start: Int
  ) throws(ProtocolError) -> Frame? {
    var state = self.state
    var cursor = start &+ state.offset
    while try step(bytes, start, &cursor, &state) {
      if state.elementsDue == 0 {
        let byteCount = cursor &- start
        guard byteCount <= limits.frameBytesMax else { throw .replyTooBig }
        self.state = State()
        return Frame(
          byteCount: byteCount, type: state.replyType, replyOffset: state.replyOffset)
      }
    }
    state.offset = cursor &- start
    self.state = state
    return nil
  }

  /// Reads one part of an element. Returns false if more bytes are needed.
  @inline(__always)
  private func step(
    _ bytes: UnsafeRawBufferPointer, _ start: Int, _ cursor: inout Int, _ state: inout State
  ) throws(ProtocolError) -> Bool {
    switch state.phase {
    case .type:
      guard cursor < bytes.count else { return false }
      try begin(bytes[cursor], at: cursor &- start, &state)
      cursor &+= 1
    case .length:
      guard try readNumber(bytes, &cursor, &state, orThrow: .bulkLength) else { return false }
      try takeLength(at: cursor &- start, &state)
    case .count:
      guard try readNumber(bytes, &cursor, &state, orThrow: .multibulkLength) else { return false }
      try takeCount(at: cursor &- start, &state)
    case .integer:
      guard try readNumber(bytes, &cursor, &state, orThrow: .integer) else { return false }
      guard state.number.value != nil else { throw .integer }
      state.number = DecimalLine()
      finishElement(&state)
    case .line:
      let content = start &+ state.lineOffset
      let found = bytes.firstIndex(of: ASCII.carriageReturn, from: cursor)
      cursor = found ?? Swift.max(cursor, bytes.count)
      guard cursor &- content <= limits.lineBytesMax else { throw .lineTooBig }
      guard found != nil else { return false }
      cursor &+= 1
      state.phase = .lineFeed
    case .lineFeed:
      guard cursor < bytes.count else { return false }
      guard bytes[cursor] == ASCII.lineFeed else { throw .lineEnd }
      try checkLine(bytes, start &+ state.lineOffset, cursor &- 1, type: state.type)
      cursor &+= 1
      finishElement(&state)
    case .body:
      let end = cursor &+ state.bodyCount
      guard end &+ 2 <= bytes.count else { return false }
      guard bytes.hasLineEnd(at: end) else { throw .bulkEnd }
      if state.type == ReplyType.verbatim, bytes[cursor &+ 3] != ASCII.colon { throw .verbatim }
      cursor = end &+ 2
      finishElement(&state)
    }
    return true
  }

  /// Handles an element's type byte, which is at `offset` from the reply's start.
  @inline(__always)
  private func begin(
    _ type: UInt8, at offset: Int, _ state: inout State
  ) throws(ProtocolError) {
    switch type {
    case ReplyType.bulk, ReplyType.bulkError, ReplyType.verbatim:
      state.phase = .length
    case ReplyType.array, ReplyType.map, ReplyType.set, ReplyType.push, ReplyType.attribute:
      state.phase = .count
    case ReplyType.integer:
      state.phase = .integer
    case ReplyType.simple, ReplyType.error, ReplyType.null, ReplyType.double, ReplyType.boolean,
      ReplyType.bigNumber:
      state.phase = .line
      state.lineOffset = offset &+ 1
    case ReplyType.chunk, ReplyType.streamEnd:
      throw .streamed
    default:
      throw .unknownType(type)
    }
    state.type = type
    // Inside an attribute, more than one element is outstanding, because the reply itself is still
    // to come. So an attribute's elements are never mistaken for the reply.
    if state.replyType == 0, state.elementsDue == 1, type != ReplyType.attribute {
      state.replyType = type
      state.replyOffset = offset
    }
  }

  /// Reads the number after a type byte. Returns false if its line is incomplete.
  @inline(__always)
  private func readNumber(
    _ bytes: UnsafeRawBufferPointer, _ cursor: inout Int, _ state: inout State,
    orThrow error: @autoclosure () -> ProtocolError
  ) throws(ProtocolError) -> Bool {
    switch state.number.read(bytes, at: &cursor) {
    case .incomplete: return false
    case .complete: return true
    case .invalid:
      let isStreamed = bytes[cursor &- 1] == ASCII.question && state.phase != .integer
      throw isStreamed ? .streamed : error()
    }
  }

  /// Handles a bulk length that has just been read. The body begins at `offset`.
  @inline(__always)
  private func takeLength(at offset: Int, _ state: inout State) throws(ProtocolError) {
    guard let length = state.number.length, length <= limits.bulkBytesMax
    else { throw .bulkLength }
    state.number = DecimalLine()
    if length < 0 {
      guard length == -1, state.type == ReplyType.bulk else { throw .bulkLength }
      return finishElement(&state)
    }
    // The body must at least hold the format prefix, such as "txt:".
    if state.type == ReplyType.verbatim, length < 4 { throw .verbatim }
    guard offset &+ length &+ 2 <= limits.frameBytesMax else { throw .replyTooBig }
    state.bodyCount = length
    state.phase = .body
  }

  /// Handles an aggregate's count that has just been read. The elements begin at `offset`.
  @inline(__always)
  private func takeCount(at offset: Int, _ state: inout State) throws(ProtocolError) {
    guard let count = state.number.length, count <= limits.elementsMax
    else { throw .multibulkLength }
    guard offset <= limits.frameBytesMax else { throw .replyTooBig }
    state.number = DecimalLine()
    if count < 0 {
      guard count == -1, state.type == ReplyType.array else { throw .multibulkLength }
      return finishElement(&state)
    }
    let isPaired = state.type == ReplyType.map || state.type == ReplyType.attribute
    let elements = isPaired ? 2 &* count : count
    guard elements <= limits.elementsMax else { throw .multibulkLength }
    state.elementsDue &+= elements
    // An attribute does not count as an element: the value that it describes is still to come.
    if state.type == ReplyType.attribute {
      state.phase = .type
    } else {
      finishElement(&state)
    }
  }

  @inline(__always)
  private func finishElement(_ state: inout State) {
    state.elementsDue &-= 1
    state.phase = .type
  }

  /// Validates a single-line value.
  @inline(__always)
  private func checkLine(
    _ bytes: UnsafeRawBufferPointer, _ start: Int, _ end: Int, type: UInt8
  ) throws(ProtocolError) {
    // A big number can also be any text, because Redis does not validate one from a script.
    if type == ReplyType.simple || type == ReplyType.error || type == ReplyType.bigNumber { return }
    let line = UnsafeRawBufferPointer(rebasing: bytes[start..<end])
    switch type {
    case ReplyType.null: if !line.isEmpty { throw .null }
    case ReplyType.boolean: if !isBoolean(line) { throw .boolean }
    case ReplyType.double: if !isDouble(line) { throw .double }
    default: break
    }
  }
}
