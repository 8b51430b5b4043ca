// SPDX-License-Identifier: Apache-2.0

/// The size and form of one scanned request.
@frozen
public struct Request: Sendable {
  /// The request's length in bytes.
  public let byteCount: Int
  /// Whether it is an inline command. `RequestScanner.rewritten` then holds the equivalent array.
  public let isInline: Bool
  /// Whether it is a blank line or an empty array, which must be consumed but gets no reply.
  public let isEmpty: Bool
}

/// The position of an argument's bytes.
@frozen
public struct ArgumentRange: Equatable, Sendable {
  @usableFromInline let storedStart: UInt32
  @usableFromInline let storedCount: UInt32

  @inlinable
  init(start: Int, count: Int) {
    storedStart = UInt32(truncatingIfNeeded: start)
    storedCount = UInt32(truncatingIfNeeded: count)
  }

  /// The offset of the first byte.
  @inlinable public var start: Int { Int(storedStart) }
  /// The number of bytes.
  @inlinable public var count: Int { Int(storedCount) }
  /// The offset just past the last byte.
  @inlinable public var end: Int { start &+ count }
}

/// Finds requests in a byte stream: arrays of bulk strings, and inline commands.
///
/// It uses constant memory apart from the argument ranges, and linear time regardless of how the
/// stream is split. After an error, the scanner is unusable until `reset()` is called.
public struct RequestScanner: Sendable {
  /// The arguments of the last request, as offsets from its start, or into `rewritten` if it was
  /// inline. Valid until the next call of `next`, which reuses the storage.
  public private(set) var arguments: [ArgumentRange] = []
  /// The last request as an array of bulk strings, if it was inline. Valid as long as `arguments`.
  public private(set) var rewritten: [UInt8] = []

  private var limits: ScanLimits
  private var state = State()

  private enum Phase {
    case start, count, marker, length, body, inline
  }

  private struct State {
    var phase = Phase.start
    /// The offset of the next byte to scan, from the request's start.
    var offset = 0
    var number = DecimalLine()
    var argumentsDue = 0
    var bodyCount = 0
  }

  /// Storage for more arguments than this is freed before the next request, so that one huge
  /// request does not tie up memory for the life of the connection.
  private static let storageKept = 1024

  /// Creates a scanner for the start of a stream.
  public init(limits: ScanLimits) {
    self.limits = limits.clamped
  }

  /// Replaces the limits. They apply from the next length or count that is read.
  public mutating func setLimits(_ limits: ScanLimits) { self.limits = limits.clamped }

  /// The minimum total length of the incomplete request, or 0 if it is unknown.
  ///
  /// This is based on a length that the peer declared. The peer may never send that much.
  public var bytesNeeded: Int {
    state.phase == .body ? state.offset + state.bodyCount + 2 : 0
  }

  /// How many bytes of the incomplete request will not be scanned again; tests rely on it.
  var scannedByteCount: Int { state.offset }

  /// The memory used by ``arguments``, in bytes.
  public var argumentBytes: Int { arguments.count * MemoryLayout<ArgumentRange>.stride }

  /// Discards the state of a partly scanned request.
  public mutating func reset() {
    state = State()
    arguments = []
    rewritten = []
  }

  /// Scans the request that begins at `start` in `bytes`, resuming an incomplete one.
  ///
  /// - Returns: The request, or nil if more bytes are needed. In that case, call again with more
  ///   bytes and with `start` at the beginning of the same request, which may have moved.
  /// - Throws: `ProtocolError` if the request is malformed or exceeds a limit.
  public mutating func next(
    in bytes: UnsafeRawBufferPointer, from start: Int
  ) throws(ProtocolError) -> Request? {
    precondition(start >= 0 && start <= bytes.count, "the request starts outside of the bytes")
    if state.phase == .start {
      clearStorage()
      if let request = try scanWhole(bytes, start) { return request }
    }
    return try scanStepwise(bytes, start)
  }

  /// Scans an array that has arrived completely, without keeping any state between its elements.
  /// If it meets anything unusual, it returns nil and leaves the rest to ``scanStepwise(_:_:)``.
  @inline(__always)
  private mutating func scanWhole(
    _ bytes: UnsafeRawBufferPointer, _ start: Int
  ) throws(ProtocolError) -> Request? {
    var cursor = start &+ 1
    guard start < bytes.count, bytes[start] == ReplyType.array,
      var due = DecimalLine.readShort(bytes, at: &cursor)
    else { return nil }
    try check(count: due, at: cursor &- start)
    while due > 0 {
      var body = cursor &+ 1
      guard cursor < bytes.count, bytes[cursor] == ReplyType.bulk,
        let length = DecimalLine.readShort(bytes, at: &body), body &+ length &+ 2 <= bytes.count
      else {
        state = State(phase: .marker, offset: cursor &- start, argumentsDue: due)
        return nil
      }
      try check(length: length, at: body &- start)
      cursor = try takeBody(bytes, start, at: body, count: length)
      due &-= 1
    }
    return Request(byteCount: cursor &- start, isInline: false, isEmpty: false)
  }

  @inline(never)
  private mutating func scanStepwise(
    _ bytes: UnsafeRawBufferPointer, _ start: Int
  ) throws(ProtocolError) -> Request? {
    var state = self.state
    var cursor = start &+ state.offset
    scanning: while true {
      switch state.phase {
      case .start:
        guard cursor < bytes.count else { break scanning }
        if bytes[cursor] == ReplyType.array {
          cursor &+= 1
          state.phase = .count
        } else {
          state.phase = .inline
        }
      case .count:
        guard try readCount(bytes, start, &cursor, &state) else { break scanning }
        if state.argumentsDue <= 0 {
          self.state = State()
          return Request(byteCount: cursor &- start, isInline: false, isEmpty: true)
        }
      case .marker:
        guard cursor < bytes.count else { break scanning }
        guard bytes[cursor] == ReplyType.bulk else {
          throw .expected("$", got: bytes[cursor])
        }
        cursor &+= 1
        state.phase = .length
      case .length:
        guard try readLength(bytes, start, &cursor, &state) else { break scanning }
      case .body:
        guard cursor &+ state.bodyCount &+ 2 <= bytes.count else { break scanning }
        cursor = try takeBody(bytes, start, at: cursor, count: state.bodyCount)
        state.argumentsDue &-= 1
        if state.argumentsDue == 0 {
          self.state = State()
          return Request(byteCount: cursor &- start, isInline: false, isEmpty: false)
        }
        state.phase = .marker
      case .inline:
        guard let line = try readLine(bytes, start, &cursor) else { break scanning }
        let isEmpty = try rewrite(line)
        self.state = State()
        return Request(byteCount: cursor &- start, isInline: true, isEmpty: isEmpty)
      }
    }
    state.offset = cursor &- start
    self.state = state
    return nil
  }

  /// Reads the argument count after `*`. Returns false if the line is incomplete.
  @inline(__always)
  private func readCount(
    _ bytes: UnsafeRawBufferPointer, _ start: Int, _ cursor: inout Int, _ state: inout State
  ) throws(ProtocolError) -> Bool {
    switch state.number.read(bytes, at: &cursor) {
    case .incomplete: return false
    case .invalid: throw .multibulkLength
    case .complete: break
    }
    guard let count = state.number.length else { throw .multibulkLength }
    try check(count: count, at: cursor &- start)
    state.number = DecimalLine()
    state.argumentsDue = count
    state.phase = .marker
    return true
  }

  /// Reads the bulk length after `$`. Returns false if the line is incomplete.
  @inline(__always)
  private func readLength(
    _ bytes: UnsafeRawBufferPointer, _ start: Int, _ cursor: inout Int, _ state: inout State
  ) throws(ProtocolError) -> Bool {
    switch state.number.read(bytes, at: &cursor) {
    case .incomplete: return false
    case .invalid: throw .bulkLength
    case .complete: break
    }
    guard let length = state.number.length, length >= 0 else { throw .bulkLength }
    try check(length: length, at: cursor &- start)
    state.number = DecimalLine()
    state.bodyCount = length
    state.phase = .body
    return true
  }

  /// - Parameter offset: Where the count's line ends, from the request's start.
  @inline(__always) private func check(count: Int, at offset: Int) throws(ProtocolError) {
    guard count <= limits.elementsMax else { throw .multibulkLength }
    guard offset <= limits.frameBytesMax else { throw .requestTooBig }
  }

  /// - Parameter offset: Where the argument's body begins, from the request's start.
  @inline(__always) private func check(length: Int, at offset: Int) throws(ProtocolError) {
    guard length <= limits.bulkBytesMax else { throw .bulkLength }
    guard offset &+ length &+ 2 <= limits.frameBytesMax else { throw .requestTooBig }
  }

  /// Records an argument whose bytes have all arrived. Returns the position after its CR LF.
  @inline(__always)
  private mutating func takeBody(
    _ bytes: UnsafeRawBufferPointer, _ start: Int, at body: Int, count: Int
  ) throws(ProtocolError) -> Int {
    let end = body &+ count
    guard bytes.hasLineEnd(at: end) else { throw .bulkEnd }
    arguments.append(ArgumentRange(start: body &- start, count: count))
    return end &+ 2
  }

  /// Returns an inline request's line without its LF, or nil if the line is incomplete.
  private func readLine(
    _ bytes: UnsafeRawBufferPointer, _ start: Int, _ cursor: inout Int
  ) throws(ProtocolError) -> UnsafeRawBufferPointer? {
    let found = bytes.firstIndex(of: ASCII.lineFeed, from: cursor)
    let end = found ?? bytes.count
    guard end &- start <= limits.lineBytesMax else { throw .inlineTooBig }
    cursor = end
    guard found != nil else { return nil }
    cursor &+= 1
    guard cursor &- start <= limits.frameBytesMax else { throw .requestTooBig }
    return UnsafeRawBufferPointer(rebasing: bytes[start..<end])
  }

  /// Encodes an inline request as an array in `rewritten`. Returns true if the line is blank.
  private mutating func rewrite(_ line: UnsafeRawBufferPointer) throws(ProtocolError) -> Bool {
    guard let words = splitInline(line) else { throw .inlineQuotes }
    guard words.count <= limits.elementsMax else { throw .inlineTooBig }
    if words.isEmpty { return true }
    rewritten.writeArrayHeader(words.count)
    for word in words {
      rewritten.writeBulk(word)
      arguments.append(
        ArgumentRange(start: rewritten.count - word.count - 2, count: word.count))
    }
    return false
  }

  @inline(__always)
  private mutating func clearStorage() {
    if arguments.count > Self.storageKept {
      arguments = []
    } else {
      arguments.removeAll(keepingCapacity: true)
    }
    if !rewritten.isEmpty { rewritten = [] }
  }
}
