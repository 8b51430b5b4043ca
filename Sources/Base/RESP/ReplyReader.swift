// SPDX-License-Identifier: Apache-2.0

/// Splits a stream of replies into values, regardless of how its bytes arrive.
public struct ReplyReader: Sendable {
  private let limits: ScanLimits
  private var scanner: ReplyScanner
  private var input: [UInt8] = []
  /// Where the next reply begins.
  private var start = 0

  /// Creates a reader for the start of a stream. It rejects replies that exceed `limits`.
  public init(limits: ScanLimits = ScanLimits()) {
    self.limits = limits
    scanner = ReplyScanner(limits: limits)
  }

  /// Whether all buffered bytes have been consumed.
  public var isEmpty: Bool { start == input.count }

  /// Appends received bytes to the buffer.
  public mutating func append(_ bytes: some Sequence<UInt8>) {
    if start > 0, start >= input.count / 2 {
      input.removeFirst(start)
      start = 0
    }
    input.append(contentsOf: bytes)
  }

  /// The next reply or push, or nil if more bytes are needed. Throws a ``ProtocolError`` for a
  /// malformed or oversized reply, after which the reader is unusable.
  public mutating func next() throws(ProtocolError) -> RESPValue? {
    guard start < input.count else { return nil }
    let read = input.withUnsafeBytes { bytes in
      Result { () throws(ProtocolError) -> (value: RESPValue, byteCount: Int)? in
        guard let frame = try scanner.next(in: bytes, from: start),
          let value = try RESPValue.parse(bytes, from: start, limits: limits)?.value
        else { return nil }
        return (value, frame.byteCount)
      }
    }
    guard let read = try read.get() else { return nil }
    start += read.byteCount
    return read.value
  }

  /// Removes up to `count` raw bytes. The rest of a partly removed reply cannot be parsed.
  public mutating func takeBytes(atMost count: Int) -> [UInt8] {
    let end = min(start + count, input.count)
    defer { start = end }
    scanner.reset()
    return Array(input[start..<end])
  }
}
