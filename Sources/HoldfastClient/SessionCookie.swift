// SPDX-License-Identifier: Apache-2.0

/// Renders the header that gives a browser its session's id.
public struct SessionCookie: Sendable {
  /// Which requests of other sites carry it.
  public enum SameSite: String, Sendable {
    /// Those that a user followed a link for.
    case lax = "Lax"
    /// None.
    case strict = "Strict"
    /// All: for apps inside of other sites' pages. Needs `isSecure`.
    case none = "None"
  }

  /// Why a cookie cannot be made.
  public enum Mistake: Error, Sendable, Equatable {
    /// The name has characters that no cookie's name may have.
    case name
    /// The path has characters that would begin another attribute or header.
    case path
    /// The domain is no name.
    case domain
    /// Browsers drop a cookie at once whose age is not above 0.
    case maxAge
    /// `SameSite=None` and `Partitioned` need `isSecure`: browsers drop the cookie without.
    case secure
    /// Browsers drop a cookie whose name begins with `__Host-` unless it is secure, its path is `/`
    /// and it has no domain; and one with `__Secure-` unless it is secure.
    case prefix
  }

  /// The cookie's name.
  public let name: String
  /// Where it is sent.
  public let path: String
  /// Hosts below this name get it too; nil: the app's own host alone, which is safer.
  public let domain: String?
  /// How long browsers keep it, in seconds; nil: until they are closed.
  public let maxAgeSeconds: Int?
  /// See ``SameSite``.
  public let sameSite: SameSite
  /// Whether it is sent over TLS alone. False is for development.
  public let isSecure: Bool
  /// Whether each site that embeds the app has a cookie of its own (CHIPS).
  public let isPartitioned: Bool

  /// A cookie of these, checked: nothing of them can begin another attribute or header.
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
    // Browsers do not look at the case of these.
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

  private static func isName(_ text: String) -> Bool {
    let labels = text.split(separator: ".", omittingEmptySubsequences: false)
    return labels.allSatisfy { label in
      !label.isEmpty && label.utf8.allSatisfy { UInt8(ascii: "-") == $0 || isLetterOrDigit($0) }
    }
  }

  private static func isLetterOrDigit(_ byte: UInt8) -> Bool {
    (0x30...0x39).contains(byte) || (0x41...0x5a).contains(byte) || (0x61...0x7a).contains(byte)
  }

  /// The session's id in a request's `Cookie` headers; nil: none that Holdfast can have made.
  public func id(in headers: [String]) -> SessionID? {
    for pair in headers.lazy.flatMap({ $0.split(separator: ";") }) {
      let pair = pair.drop { $0 == " " || $0 == "\t" }
      // Another cookie of this name may be there, for another path or domain.
      if pair.hasPrefix(name + "="), let id = SessionID(String(pair.dropFirst(name.count + 1))) {
        return id
      }
    }
    return nil
  }

  /// The value of `Set-Cookie` after a request; nil where the browser has the right one already.
  public func header(after scope: RequestScope) async -> String? {
    switch await scope.cookieChange {
    case .none: nil
    case .new(let id): header(for: id)
    case .learnt(let id): await scope.isCurrent(id) ? header(for: id) : nil
    case .renewal(let id):
      if maxAgeSeconds != nil, await scope.isCurrent(id) { header(for: id) } else { nil }
    case .deletion: deletion
    }
  }

  /// The value of `Set-Cookie` for a session.
  public func header(for id: SessionID) -> String {
    "\(name)=\(id.text)" + attributes + (maxAgeSeconds.map { "; Max-Age=\($0)" } ?? "")
  }

  /// The value of `Set-Cookie` that makes a browser forget it.
  public var deletion: String { "\(name)=" + attributes + "; Max-Age=0" }

  private var attributes: String {
    "; Path=\(path)\(domain.map { "; Domain=\($0)" } ?? "")\(isSecure ? "; Secure" : "")"
      + "; HttpOnly; SameSite=\(sameSite.rawValue)\(isPartitioned ? "; Partitioned" : "")"
  }
}
