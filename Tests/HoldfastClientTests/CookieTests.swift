// SPDX-License-Identifier: Apache-2.0
import HoldfastClient
import Testing

/// The header that carries an id, and what must never get into it.
@Suite struct SessionCookieTests {
  private let id = String(repeating: "ab", count: 32)

  @Test func rendersSecurityAttributes() throws {
    let id = try #require(SessionID(id))
    let closing = try SessionCookie()
    #expect(
      closing.header(for: id) == "session=\(id.text); Path=/; Secure; HttpOnly; SameSite=Lax")
    #expect(closing.deletion == "session=; Path=/; Secure; HttpOnly; SameSite=Lax; Max-Age=0")
    let lasting = try SessionCookie(
      name: "__Host-s", maxAgeSeconds: 60, sameSite: .strict, isSecure: true)
    #expect(
      lasting.header(for: id)
        == "__Host-s=\(id.text); Path=/; Secure; HttpOnly; SameSite=Strict; Max-Age=60")
    #expect(try !SessionCookie(isSecure: false).header(for: id).contains("Secure"))
  }

  @Test func rendersDomainAndCrossSiteAttributes() throws {
    let id = try #require(SessionID(id))
    let embedded = try SessionCookie(
      domain: "shop.example.net", sameSite: .none, isPartitioned: true)
    #expect(
      embedded.header(for: id)
        == "session=\(id.text); Path=/; Domain=shop.example.net; Secure; HttpOnly; SameSite=None"
        + "; Partitioned")
  }

  @Test func findsSessionIDAmongOtherCookies() throws {
    let cookie = try SessionCookie()
    let known = SessionID(id)
    let cases: [([String], SessionID?)] = [
      ([], nil), (["session"], nil), (["session="], nil), (["session=\(id)x"], nil),
      (["xsession=\(id)"], nil), (["Session=\(id)"], nil), (["session=\(id)"], known),
      (["a=b; session=\(id); c=d"], known), (["a=b;session=\(id)"], known),
      (["session=planted; session=\(id)"], known), (["a=b", "session=\(id)"], known),
    ]
    for (headers, expected) in cases { #expect(cookie.id(in: headers) == expected, "\(headers)") }
  }

  @Test func rejectsAttributesThatBrowsersWouldDrop() {
    #expect(throws: SessionCookie.Mistake.secure) {
      try SessionCookie(sameSite: .none, isSecure: false)
    }
    #expect(throws: SessionCookie.Mistake.secure) {
      try SessionCookie(isSecure: false, isPartitioned: true)
    }
    #expect(throws: SessionCookie.Mistake.prefix) {
      try SessionCookie(name: "__Host-s", path: "/a")
    }
    #expect(throws: SessionCookie.Mistake.prefix) {
      try SessionCookie(name: "__Host-s", domain: "a.b")
    }
    #expect(throws: SessionCookie.Mistake.prefix) {
      try SessionCookie(name: "__Secure-s", isSecure: false)
    }
    #expect(throws: SessionCookie.Mistake.prefix) {
      try SessionCookie(name: "__host-s", isSecure: false)
    }
    #expect(throws: SessionCookie.Mistake.maxAge) { try SessionCookie(maxAgeSeconds: 0) }
    for domain in ["", ".a", "a..b", "a;b", "a b", "ä"] {
      #expect(throws: SessionCookie.Mistake.domain) { try SessionCookie(domain: domain) }
    }
  }

  @Test(arguments: ["", "a b", "a=b", "a;b", "a\r\nSet-Cookie: x", "ä", "a,b"])
  func refusesNames(_ name: String) {
    #expect(throws: SessionCookie.Mistake.name) { try SessionCookie(name: name) }
  }

  @Test(arguments: ["", "x", "/a;b", "/a\r\nx", "/ä"])
  func refusesPaths(_ path: String) {
    #expect(throws: SessionCookie.Mistake.path) { try SessionCookie(path: path) }
  }

  @Test(arguments: [
    "", "ab", String(repeating: "AB", count: 32), String(repeating: "zz", count: 32),
  ])
  func rejectsMalformedSessionIDs(_ text: String) {
    #expect(SessionID(text) == nil)
  }

  @Test func secretsPrintNothing() throws {
    let id = try #require(SessionID(id))
    var text = ""
    dump(id, to: &text)
    #expect(!"\(id) \(text) \([id])".contains("abab"))
  }
}
