// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import NIOHTTP1
import NIOSSL
import Sessions

/// TLS and authentication for `metrics.listen`.
package struct MetricsAccess: Sendable {
  /// Returns the TLS context for each new connection; nil for plain HTTP.
  package var tls: (@Sendable () -> NIOSSLContext)?
  /// Returns the password for each request; nil if none is required.
  package var password: (@Sendable () -> String)?

  /// Allows every client, over plain HTTP.
  package init() {}

  /// Whether a request has the password, as Basic (RFC 7617) or Bearer (RFC 6750) credentials.
  func admits(_ headers: HTTPHeaders) -> Bool {
    guard let password else { return true }
    let words = headers.first(name: "authorization")?.split(separator: " ") ?? []
    guard words.count == 2 else { return false }
    let given: [UInt8]
    switch words[0].lowercased() {
    case "basic":
      let login = Self.bytes(base64: words[1]) ?? []
      given = Array(login.drop { $0 != UInt8(ascii: ":") }.dropFirst())
    case "bearer": given = Array(words[1].utf8)
    default: return false
    }
    return isEqualInConstantTime(given, Array(password().utf8))
  }

  /// Decodes Base64 (RFC 4648), with or without its padding; nil if the text is invalid.
  static func bytes(base64 text: some StringProtocol) -> [UInt8]? {
    let digits = String(text.prefix { $0 != "=" })
    let padding = String(repeating: "=", count: (4 - digits.utf8.count % 4) % 4)
    return Data(base64Encoded: digits + padding).map { [UInt8]($0) }
  }
}
