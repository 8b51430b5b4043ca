// SPDX-License-Identifier: Apache-2.0

/// The address of the daemon's TCP listener.
struct TCPAddress: Sendable, Equatable {
  let host: String
  let port: Int
  let usesTLS: Bool
}

extension HoldfastClient.Configuration {
  /// Sets the daemon's address, and the password if the address includes one.
  ///
  /// - Parameter url: A socket path, `unix:///path`, `redis://[:password@]host[:port]` or
  ///   `rediss://…`. The default port is 6379. Percent-encode the password.
  /// - Throws: ``WebSessionError/invalidURL``, or ``WebSessionError/missingTLSHandler`` for a
  ///   `rediss://` address if ``makeTLSHandler`` is not set.
  public mutating func setURL(_ url: String) throws {
    ignoredDatabase = nil
    if let rest = url.removing(prefix: "redis://") {
      try setTCP(rest, usesTLS: false)
    } else if let rest = url.removing(prefix: "rediss://") {
      guard makeTLSHandler != nil else { throw WebSessionError.missingTLSHandler }
      try setTCP(rest, usesTLS: true)
    } else if let rest = url.removing(prefix: "unix://"), rest.hasPrefix("/") {
      path = try rest.percentDecoded()
      tcp = nil
    } else {
      // A mistyped URL must not become a path, because errors would then show its password.
      guard url.hasPrefix("/") || !(url.isEmpty || url.contains(":") || url.contains("@")) else {
        throw WebSessionError.invalidURL
      }
      path = url
      tcp = nil
    }
  }

  /// The address for error messages. It has no password.
  var location: String {
    tcp.map { $0.host.contains(":") ? "[\($0.host)]:\($0.port)" : "\($0.host):\($0.port)" } ?? path
  }

  private mutating func setTCP(_ text: Substring, usesTLS: Bool) throws {
    var (rest, secret) = (text, password)
    if let at = rest.lastIndex(of: "@") {
      let credentials = rest[..<at]
      guard
        let given = credentials.removing(prefix: ":") ?? credentials.removing(prefix: "default:")
      else { throw WebSessionError.invalidURL }
      if !given.isEmpty { secret = try given.percentDecoded() }
      rest = rest[at...].dropFirst()
    }
    // A database number is accepted and ignored, because the daemon selects the sessions' database.
    if let slash = rest.firstIndex(of: "/") {
      guard rest[slash...].dropFirst().allSatisfy(\.isNumber) else {
        throw WebSessionError.invalidURL
      }
      ignoredDatabase = Int(rest[slash...].dropFirst())
      rest = rest[..<slash]
    }
    let host: Substring
    if rest.hasPrefix("["), let end = rest.firstIndex(of: "]") {
      (host, rest) = (rest[..<end].dropFirst(), rest[end...].dropFirst())
    } else {
      host = rest.prefix { $0 != ":" }
      rest = rest[host.endIndex...]
    }
    guard !host.isEmpty, host.allSatisfy({ $0.isLetter || $0.isNumber || ".-_:".contains($0) }),
      let port = rest.isEmpty ? 6379 : rest.removing(prefix: ":").flatMap({ Int($0) }),
      (1...65_535).contains(port)
    else { throw WebSessionError.invalidURL }
    tcp = TCPAddress(host: String(host), port: port, usesTLS: usesTLS)
    password = secret
  }
}

extension StringProtocol where SubSequence == Substring {
  fileprivate func removing(prefix: String) -> Substring? {
    starts(with: prefix) ? dropFirst(prefix.count) : nil
  }

  fileprivate func percentDecoded() throws -> String {
    let parts = split(separator: "%" as Character, omittingEmptySubsequences: false)
    var bytes = Array(parts[0].utf8)
    for part in parts.dropFirst() {
      let digits = part.prefix(2)
      guard digits.count == 2, digits.allSatisfy(\.isHexDigit), let byte = UInt8(digits, radix: 16)
      else { throw WebSessionError.invalidURL }
      bytes.append(byte)
      bytes += part.dropFirst(2).utf8
    }
    guard let text = String(validating: bytes, as: UTF8.self) else {
      throw WebSessionError.invalidURL
    }
    return text
  }
}
