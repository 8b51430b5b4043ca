// SPDX-License-Identifier: Apache-2.0

/// The settings that make Redis close a connection when a request has too long an argument.
struct RequestLimits {
  /// Redis accepts no smaller value for either setting, so shorter requests need no check.
  static let smallestBytes = 1 << 20

  /// One pattern matches both settings, because `CONFIG GET` takes only one before Redis 7.
  static let question = ["CONFIG", "GET", "[cp]*-bu*-l*"].map { Array($0.utf8) }

  private let bulkBytes: Int?
  private let queryBufferBytes: Int?

  init(_ settings: [(name: [UInt8], value: [UInt8])]) {
    func number(_ name: String) -> Int? {
      settings.first { $0.name.elementsEqual(name.utf8) }
        .flatMap { Int(String(decoding: $0.value, as: UTF8.self)) }
    }
    bulkBytes = number("proto-max-bulk-len")
    queryBufferBytes = number("client-query-buffer-limit")
  }

  var areKnown: Bool { bulkBytes != nil && queryBufferBytes != nil }

  /// The setting that an argument of this length exceeds, if any.
  func exceeded(by byteCount: Int) -> (name: String, bytes: Int)? {
    if let bulkBytes, byteCount > bulkBytes { return ("proto-max-bulk-len", bulkBytes) }
    // The query buffer holds one argument at a time, with its CRLF.
    if let queryBufferBytes, byteCount + 2 > queryBufferBytes {
      return ("client-query-buffer-limit", queryBufferBytes)
    }
    return nil
  }
}
