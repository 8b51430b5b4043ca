// SPDX-License-Identifier: Apache-2.0

/// The attributes of a session cookie. It reads `Cookie` headers and renders `Set-Cookie` headers.
///
/// The cookie is always `HttpOnly`.
public struct SessionCookie: Sendable {
  /// Which cross-site requests include the cookie.
  public enum SameSite: String, Sendable {
    /// Only top-level navigations, such as following a link.
    case lax = "Lax"
    /// No cross-site requests.
    case strict = "Strict"
    /// All requests, for apps that are embedded in other sites. This requires `isSecure`.
    case none = "None"
  }

  /// The reason why a cookie's attributes are invalid.
  public enum Mistake: Error, Sendable, Equatable {
    /// The name is empty or has characters that are not allowed in a cookie name.
    case name
    /// The path does not start with `/`, or has a semicolon or unprintable or non-ASCII characters.
    case path
    /// The domain is not a valid host name.
    case domain
    /// The maximum age is not positive, so browsers would delete the cookie immediately.
    case maxAge
    /// `SameSite=None` or `Partitioned` is set without `isSecure`, which browsers reject.
    case secure
    /// The name's prefix conflicts with the attributes. `__Secure-` requires `isSecure`, and
    /// `__Host-` also requires the path `/` and no domain.
    case prefix
  }

  /// The cookie's name.
  public let name: String
  /// The path below which browsers send the cookie.
  public let path: String
  /// The domain whose subdomains also receive the cookie. `nil`, which is safer, limits the cookie
  /// to the app's host.
  public let domain: String?
  /// How long browsers keep the cookie, in seconds. If `nil`, they keep it until they close.
  public let maxAgeSeconds: Int?
  /// Which cross-site requests include the cookie.
  public let sameSite: SameSite
  /// Whether the cookie is sent only over HTTPS. Disable this only for development.
  public let isSecure: Bool
  /// Whether each site that embeds the app gets a separate cookie (CHIPS).
  public let isPartitioned: Bool

  /// Creates a cookie and validates its attributes, so that none can inject another attribute or
  /// header.
  ///
  /// - Parameters:
  ///   - name: The cookie's name.
  ///   - path: The path below which browsers send the cookie.
  ///   - domain: The domain whose subdomains also receive the cookie, or `nil` for only the app's
  ///     host.
  ///   - maxAgeSeconds: How long browsers keep the cookie, or `nil` to keep it until they close.
  ///   - sameSite: Which cross-site requests include the cookie.
  ///   - isSecure: Whether the cookie is sent only over HTTPS.
  ///   - isPartitioned: Whether each site that embeds the app gets a separate cookie.
  /// - Throws: ``Mistake`` if an attribute is invalid or browsers would reject the combination.
  public init(
    name: String = "session", path: String = "/", domain: String? = nil, maxAgeSeconds: Int? = nil,
    sameSite: SameSite = .lax, isSecure: Bool = true, isPartitioned: Bool = false
  ) throws(Mistake) {
    let separators = Set("()<>@,;:\\\"/[]?={} \t".utf8)
    guard !name.isEmpty,
      name.utf8.allSatisfy({ (0x21...0x7e).contains($0) && !separators.contains($0) })
    else { throw .name }
    guard path.hasPrefix("/"),
      path.utf8.allSatisfy({ (0x20...0x7e).contains($0) && $0 != UInt8(ascii: ";") })
    else { throw .path }
    if let domain, !Self.isName(domain) { throw .domain }
    if let maxAgeSeconds, maxAgeSeconds <= 0 { throw .maxAge }
    if sameSite == .none || isPartitioned, !isSecure { throw .secure }
    let isHostOnly = isSecure && path == "/" && domain == nil
    // Browsers match these prefixes case-insensitively.
    let prefix = name.lowercased()
    if prefix.hasPrefix("__host-"), !isHostOnly { throw .prefix }
    if prefix.hasPrefix("__secure-"), !isSecure { throw .prefix }
    self.name = name
    self.path = path
    self.domain = domain
    self.maxAgeSeconds = maxAgeSeconds
    self.sameSite = sameSite
    self.isSecure = isSecure
    self.isPartitioned = isPartitioned
  }

  /// The cookie that the initializer's default arguments describe.
  static let standard = SessionCookie(uncheckedName: "session")

  private init(uncheckedName: String) {
    (name, path, domain, maxAgeSeconds) = (uncheckedName, "/", nil, nil)
    (sameSite, isSecure, isPartitioned) = (.lax, true, false)
  }

  private static func isName(_ text: String) -> Bool {
    let labels = text.split(separator: ".", omittingEmptySubsequences: false)
    return labels.allSatisfy { label in
      !label.isEmpty && label.utf8.allSatisfy { UInt8(ascii: "-") == $0 || isLetterOrDigit($0) }
    }
  }

  private static func isLetterOrDigit(_ byte: UInt8) -> Bool {
    (0x30...0x39).contains(byte) || (0x41...0x5a).contains(byte) || (0x61...0x7a).contains(byte)
  }

  /// Finds the session id in a request.
  ///
  /// - Parameter headers: The values of the request's `Cookie` headers.
  /// - Returns: The first well-formed id in a cookie with this name, or `nil`.
  public func id(in headers: [String]) -> SessionID? {
    for pair in headers.lazy.flatMap({ $0.split(separator: ";") }) {
      let pair = pair.drop { $0 == " " || $0 == "\t" }
      // The browser may also send a cookie with this name for another path or domain.
      if pair.hasPrefix(name + "="), let id = SessionID(String(pair.dropFirst(name.count + 1))) {
        return id
      }
    }
    return nil
  }

  /// Returns the `Set-Cookie` value for a finished request.
  ///
  /// Before it renews a cookie, this method reads the session again to check that a concurrent
  /// login has not replaced the id.
  ///
  /// - Parameter scope: The request's session.
  /// - Returns: The header's value, or `nil` if the browser's cookie should stay as it is.
  public func header(after scope: RequestScope) async -> String? {
    switch await scope.cookieChange {
    case .none: nil
    case .new(let id): header(for: id)
    case .followed(let id): await scope.isCurrent(id) ? header(for: id) : nil
    case .renewal(let id):
      if maxAgeSeconds != nil, await scope.isCurrent(id) { header(for: id) } else { nil }
    case .deletion: deletion
    }
  }

  /// Returns the `Set-Cookie` value for a session.
  ///
  /// - Parameter id: The session's id.
  /// - Returns: The header's value, with all of the cookie's attributes.
  public func header(for id: SessionID) -> String { header(for: id, maxAgeSeconds: maxAgeSeconds) }

  func header(for id: SessionID, maxAgeSeconds: Int?) -> String {
    "\(name)=\(id.text)" + attributes + (maxAgeSeconds.map { "; Max-Age=\($0)" } ?? "")
  }

  /// The `Set-Cookie` value that deletes the cookie.
  public var deletion: String { "\(name)=" + attributes + "; Max-Age=0" }

  private var attributes: String {
    "; Path=\(path)\(domain.map { "; Domain=\($0)" } ?? "")\(isSecure ? "; Secure" : "")"
      + "; HttpOnly; SameSite=\(sameSite.rawValue)\(isPartitioned ? "; Partitioned" : "")"
  }
}
