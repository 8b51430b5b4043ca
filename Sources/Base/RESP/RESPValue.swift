// SPDX-License-Identifier: Apache-2.0

/// A parsed reply, for the control plane and tests. The data path forwards replies as raw bytes.
public enum RESPValue: Equatable, Sendable {
  /// An entry of a map.
  public struct Pair: Equatable, Sendable {
    /// The key.
    public var key: RESPValue
    /// The value.
    public var value: RESPValue

    /// Creates an entry from a key and a value.
    public init(key: RESPValue, value: RESPValue) {
      self.key = key
      self.value = value
    }
  }

  /// A simple string.
  case simple(String)
  /// A simple or bulk error; its text begins with its code.
  case error(String)
  /// An integer.
  case integer(Int64)
  /// A bulk string, which may contain any bytes.
  case bulk([UInt8])
  /// RESP3's null, or RESP2's null bulk string or null array.
  case null
  /// An array.
  case array([RESPValue])
  /// A map, in the order of the reply.
  case map([Pair])
  /// A set, in the order of the reply.
  case set([RESPValue])
  /// A double.
  case double(Double)
  /// A boolean.
  case boolean(Bool)
  /// An arbitrary-precision integer in decimal. A script can return any text as this type.
  case bigNumber(String)
  /// A verbatim string: its three-letter format (`txt` or `mkd`) and its contents.
  case verbatim(String, [UInt8])
  /// An out-of-band push message.
  case push([RESPValue])
}

extension RESPValue {
  /// Returns a bulk string with the UTF-8 encoding of `text`.
  public static func text(_ text: String) -> RESPValue { .bulk(Array(text.utf8)) }

  /// Returns an integer value from an `Int`.
  public static func count(_ value: Int) -> RESPValue { .integer(Int64(value)) }

  /// Returns a map with bulk string keys, in the given order.
  public static func fields(_ fields: [(String, RESPValue)]) -> RESPValue {
    .map(fields.map { Pair(key: .text($0.0), value: $0.1) })
  }

  /// The text of a simple, bulk or verbatim string. Invalid UTF-8 is replaced with U+FFFD.
  public var text: String? {
    switch self {
    case .simple(let text): return text
    case .bulk(let bytes), .verbatim(_, let bytes): return String(decoding: bytes, as: UTF8.self)
    case .error, .integer, .null, .array, .map, .set, .double, .boolean, .bigNumber, .push:
      return nil
    }
  }

  /// The elements of an array, set or push, or a map's alternating keys and values.
  public var elements: [RESPValue]? {
    switch self {
    case .array(let elements), .set(let elements), .push(let elements): return elements
    case .map(let pairs): return pairs.flatMap { [$0.key, $0.value] }
    case .simple, .error, .integer, .bulk, .null, .double, .boolean, .bigNumber, .verbatim:
      return nil
    }
  }

  /// The value of an integer, or of a bulk string that contains one.
  public var integerValue: Int64? {
    switch self {
    case .integer(let value): return value
    case .bulk(let bytes): return Int64(String(decoding: bytes, as: UTF8.self))
    case .simple, .error, .null, .array, .map, .set, .double, .boolean, .bigNumber, .verbatim,
      .push:
      return nil
    }
  }

  /// A map as a dictionary. Also accepts an array of alternating keys and values, which is how
  /// RESP2 encodes a map, or an array of two-element arrays.
  ///
  /// The last of duplicate keys wins. The result is nil if a key is not a string.
  public var dictionary: [String: RESPValue]? {
    switch self {
    case .map(let pairs):
      return Self.dictionary(of: pairs)
    case .array(let elements):
      return Self.dictionary(of: Self.pairs(alternating: elements))
        ?? Self.dictionary(of: Self.pairs(ofArrays: elements))
    case .simple, .error, .integer, .bulk, .null, .set, .double, .boolean, .bigNumber, .verbatim,
      .push:
      return nil
    }
  }

  static func pairs(alternating elements: [RESPValue]) -> [Pair]? {
    guard elements.count.isMultiple(of: 2) else { return nil }
    return stride(from: 0, to: elements.count, by: 2).map {
      Pair(key: elements[$0], value: elements[$0 + 1])
    }
  }

  private static func pairs(ofArrays elements: [RESPValue]) -> [Pair]? {
    var pairs: [Pair] = []
    for case .array(let pair) in elements where pair.count == 2 {
      pairs.append(Pair(key: pair[0], value: pair[1]))
    }
    return pairs.count == elements.count ? pairs : nil
  }

  private static func dictionary(of pairs: [Pair]?) -> [String: RESPValue]? {
    guard let pairs else { return nil }
    var dictionary: [String: RESPValue] = [:]
    for pair in pairs {
      guard let key = pair.key.text else { return nil }
      dictionary[key] = pair.value
    }
    return dictionary
  }
}
