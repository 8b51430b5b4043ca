// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import NIOHTTP1
import NIOSSL
import Sessions

/// Who may ask at `metrics.listen`, and how.
package struct MetricsAccess: Sendable {
  /// The TLS context with the certificate, asked for at each connection; nil: plain HTTP.
  package var tls: (@Sendable () -> NIOSSLContext)?
  /// The password that clients must give, asked for at each request; nil: none.
  package var password: (@Sendable () -> String)?

  /// Everybody may ask, by plain HTTP.
  package init() {}

  /// Whether a request names the password: behind a user's name (RFC 7617), or as a token
  /// (RFC 6750).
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
