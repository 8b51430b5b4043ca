// SPDX-License-Identifier: Apache-2.0
import RESP

/// The reply to a session command.
package enum SessionReply: Sendable, Equatable {
  /// One value.
  case value(RESPValue)
  /// An array in this order in RESP2, and a map with these names in RESP3.
  case fields([Field])
  /// A cursor followed by rows, each encoded like ``fields(_:)``. In RESP3, a map of `cursor` and
  /// `rows`.
  case rows(cursor: String, [[Field]])
  /// An error, beginning with its code.
  case error(String)

  /// A named value in a reply.
  package struct Field: Sendable, Equatable {
    /// Its name in RESP3.
    package var name: String
    /// Its value, or null if absent.
    package var value: RESPValue

    /// Creates a field.
    package init(_ name: String, _ value: RESPValue) {
      self.name = name
      self.value = value
    }
  }
}

extension SessionReply {
  static let noSession = SessionReply.error(
    "\(ErrorWord.noSession) there is no such session; create a new one")

  static func text(_ text: String) -> SessionReply {
    .value(.verbatim("txt", Array(text.utf8)))
  }

  static func map(_ pairs: [(String, RESPValue)]) -> SessionReply {
    .value(.map(pairs.map { RESPValue.Pair(key: .bulk(Array($0.0.utf8)), value: $0.1) }))
  }

  var errorWord: ErrorWord? { if case .error(let text) = self { ErrorWord(of: text) } else { nil } }

  func field(_ name: String) -> RESPValue? {
    if case .fields(let fields) = self { fields.first { $0.name == name }?.value } else { nil }
  }

  /// Appends the reply in the given protocol version.
  package func write(into bytes: inout [UInt8], _ version: RESPVersion) {
    switch self {
    case .value(let value): bytes.write(value, version)
    case .fields(let fields): Self.write(fields, &bytes, version)
    case .error(let text): bytes.writeError(text)
    case .rows(let cursor, let rows):
      switch version {
      case .two: bytes.writeArrayHeader(2)
      case .three:
        bytes.writeMapHeader(2, version)
        bytes.writeBulk("cursor")
      }
      bytes.writeBulk(cursor)
      if version == .three { bytes.writeBulk("rows") }
      bytes.writeArrayHeader(rows.count)
      for row in rows { Self.write(row, &bytes, version) }
    }
  }

  private static func write(_ fields: [Field], _ bytes: inout [UInt8], _ version: RESPVersion) {
    switch version {
    case .two: bytes.writeArrayHeader(fields.count)
    case .three: bytes.writeMapHeader(fields.count, version)
    }
    for field in fields {
      if version == .three { bytes.writeBulk(field.name) }
      bytes.write(field.value, version)
    }
  }
}
