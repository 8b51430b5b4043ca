// SPDX-License-Identifier: Apache-2.0

/// The protocol version of a connection.
public enum RESPVersion: UInt8, Sendable {
  /// RESP2, which a connection uses until `HELLO 3`.
  case two = 2
  /// RESP3, after `HELLO 3`.
  case three = 3
}

/// Size limits for one request or reply. Values above 4 GiB are treated as 4 GiB.
public struct ScanLimits: Sendable {
  /// The maximum length of a bulk string's body, in bytes.
  public var bulkBytesMax: Int
  /// The maximum number of elements in an array, set, push or map. A map entry counts as two.
  public var elementsMax: Int
  /// The maximum length of a request, or of a reply with its attributes, in bytes.
  public var frameBytesMax: Int
  /// The maximum length of an inline request, simple string or other single-line value, in bytes.
  public var lineBytesMax: Int

  /// Creates limits. The defaults follow Redis.
  public init(
    bulkBytesMax: Int = 512 << 20, elementsMax: Int = 1_048_576,
    frameBytesMax: Int = 512 << 20, lineBytesMax: Int = 65_536
  ) {
    self.bulkBytesMax = bulkBytesMax
    self.elementsMax = elementsMax
    self.frameBytesMax = frameBytesMax
    self.lineBytesMax = lineBytesMax
  }

  /// The limits, capped to fit 32-bit offsets. The sum of two capped limits cannot overflow.
  var clamped: ScanLimits {
    func clamp(_ value: Int) -> Int { Swift.min(value, Int(UInt32.max)) }
    return ScanLimits(
      bulkBytesMax: clamp(bulkBytesMax), elementsMax: clamp(elementsMax),
      frameBytesMax: clamp(frameBytesMax), lineBytesMax: clamp(lineBytesMax))
  }
}
