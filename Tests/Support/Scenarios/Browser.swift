// SPDX-License-Identifier: Apache-2.0
import RESP
import TestSupport

/// One HTTP request of a visitor, as the commands that a session driver sends for it.
struct Page: Sendable {
  enum Purpose {
    case view
    /// Adds an item to the cart. An invalid form has the same route, but changes nothing.
    case addition, invalidAddition
    /// Records an order under the session's lock.
    case checkout
    case signIn

    var route: String {
      switch self {
      case .view: "GET /cart"
      case .addition, .invalidAddition: "POST /cart"
      case .checkout: "POST /checkout"
      case .signIn: "POST /login"
      }
    }
  }

  let purpose: Purpose
  /// The token of the command that created the visit's session.
  let visit: Int
  /// The ID in the request's cookie.
  let sessionID: String
  /// How long the handler runs. Every handler is much faster than a turn.
  let workMilliseconds: Int64
  /// The token of the command that read the session.
  let opening: Int
  /// The token of the command after the handler. A change stores that number.
  var ending: Int?
}

/// A visitor whose tabs share one cookie, and send overlapping requests to several app hosts.
struct Browser: Sendable {
  typealias Step = (kind: AppCommand.Kind, arguments: [String], sessionID: String)

  /// A page between its read and its end.
  private struct OpenPage {
    let index: Int
    var sessionID: String
    var data = ""
    var version = ""
    /// The turn or the lock, until it has been released.
    var token: String?
  }

  private static let waitMilliseconds = "5000"
  private static let purposes: [Page.Purpose] =
    Array(repeating: .addition, count: 8)
    + [.view, .view, .view, .invalidAddition, .checkout, .checkout, .signIn]

  private(set) var pages: [Page] = []
  private var cookie: (sessionID: String, visit: Int)?
  private var openPages: [Int: OpenPage] = [:]

  /// How long a tab's page works before its next command. Nil between pages.
  func workMilliseconds(of tab: Int) -> Int64? {
    openPages[tab].map { pages[$0.index].ending == nil ? pages[$0.index].workMilliseconds : 0 }
  }

  /// Returns the tab's next command, which gets this token.
  mutating func next(of tab: Int, token: Int, _ random: inout SeededGenerator) -> Step {
    guard let open = openPages[tab] else { return begin(tab, token, &random) }
    let (page, id) = (pages[open.index], open.sessionID)
    let release: Step = (.endPage, ["SESSION.UNLOCK", id, open.token ?? ""], id)
    guard page.ending == nil else { return release }
    pages[open.index].ending = token
    switch page.purpose {
    case .view, .invalidAddition: return release
    case .signIn:
      let new = Self.sessionID(token)
      let options = ["ID", new, "GRACE", "0", "USER", "user-\(page.visit)", "LOGIN"]
      return (.signIn, ["SESSION.REGENERATE", id] + options, new)
    case .addition, .checkout:
      let data = Self.adding(token, to: page.purpose == .addition ? 0 : 1, of: open.data)
      var arguments = ["SESSION.SET", id, data, "VERSION", open.version, "MERGE", open.data]
      arguments += ["CHECK", "NONCE", Self.nonce(token), "WAIT", Self.waitMilliseconds]
      if page.purpose == .addition { arguments += ["ROUTE", page.purpose.route] }
      if let held = open.token { arguments += ["TOKEN", held, "UNLOCK"] }
      return (.checkedSave, arguments, id)
    }
  }

  private mutating func begin(_ tab: Int, _ token: Int, _ random: inout SeededGenerator) -> Step {
    guard let (id, visit) = cookie, !random.oneIn(25) else {
      let id = Self.sessionID(token)
      return (.beginVisit, ["SESSION.CREATE", #"{"cart":[0],"orders":[0]}"#, "ID", id], id)
    }
    let purpose = random.pick(Self.purposes)
    openPages[tab] = OpenPage(index: pages.count, sessionID: id)
    pages.append(
      Page(
        purpose: purpose, visit: visit, sessionID: id,
        workMilliseconds: Int64(random.number(in: 10..<100)), opening: token))
    let wait = ["WAIT", Self.waitMilliseconds]
    guard purpose == .checkout else {
      return (.takeTurn, ["SESSION.GET", id, "REASON", "TURN", purpose.route] + wait, id)
    }
    let options = ["TTL", "30000", "NONCE", Self.nonce(token)] + wait
    return (.lockPage, ["SESSION.LOCK", id] + options + ["OPEN"], id)
  }

  mutating func receive(_ exchange: AppExchange, by tab: Int) {
    guard let id = exchange.command.page?.sessionID else { return }
    if exchange.kind == .beginVisit, exchange.succeeded { cookie = (id, exchange.command.token) }
    guard var open = openPages.removeValue(forKey: tab) else { return }
    let page = pages[open.index]
    switch exchange.kind {
    case .takeTurn, .lockPage:
      guard exchange.succeeded, let fields = exchange.replies.last?.elements else {
        if exchange.error?.code == "NOSESSION", cookie?.sessionID == id { cookie = nil }
        return
      }
      (open.data, open.version) = (fields[0].text ?? "", "\(fields[1].integerValue ?? 0)")
      open.token = fields[6].text
      if open.token == nil, [.view, .invalidAddition].contains(page.purpose) { return }
    case .signIn where exchange.succeeded:
      if cookie?.visit ?? page.visit == page.visit { cookie = (id, page.visit) }
      open.sessionID = id
      if open.token == nil { return }
    case .signIn, .checkedSave: if exchange.succeeded || open.token == nil { return }
    default: return
    }
    openPages[tab] = open
  }

  private static func sessionID(_ token: Int) -> String { "scenario-visitor-\(token)" }

  private static func nonce(_ token: Int) -> String {
    String((String(repeating: "0", count: 32) + "\(token)").suffix(32))
  }

  /// Appends a number to one of the two lists in a session's data.
  private static func adding(_ number: Int, to list: Int, of data: String) -> String {
    var parts = data.split(separator: "]").map(String.init)
    parts[list] += ",\(number)"
    return parts.joined(separator: "]")
  }
}
