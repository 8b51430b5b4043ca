// SPDX-License-Identifier: Apache-2.0
import RESP

/// Something that a visitor has noticed, and that an operator may be asked about: sessions have
/// ended, or a request was refused because of another one.
package struct SessionIncident: Sendable, Equatable {
  /// The raw values are the labels of metrics.
  package enum Kind: String, Sendable, CaseIterable {
    case destroyed, killed, logout, evicted
    /// Another request held the lock for longer than this one would wait.
    case lock
    case conflict
    case newID = "new-id"

    package var isRefusal: Bool { [.lock, .conflict, .newID].contains(self) }
  }

  package let kind: Kind
  package let namespace: Namespace
  /// Empty for a guest, or if it is not known.
  package var user: [UInt8] = []
  /// The number of sessions or requests.
  package var count: Int64 = 1
  /// The refused request's route, if its driver has named it.
  package var route: String?
  /// The refusal's text, which names the lock's holder.
  package var cause = ""
  /// Whether a logout has kept one device logged in.
  package var sparesOne = false

  package init(_ kind: Kind, in namespace: Namespace) {
    (self.kind, self.namespace) = (kind, namespace)
  }

  /// - Parameter storedUser: The user's ID, which may be empty, as stored in its namespace.
  init(_ kind: Kind, of storedUser: [UInt8]) {
    self.kind = kind
    (namespace, user) = Namespace.split(user: storedUser)
  }

  /// Describes the sessions that a command's reply reports as ended. Returns nil if there are none.
  init?(_ kind: Kind, of storedUser: [UInt8], endedIn reply: SessionReply) {
    let count =
      kind == .evicted
      ? reply.field("evicted")?.elements.map { Int64($0.count) }
      : reply.field("count")?.integerValue
    guard let count, count > 0 else { return nil }
    self.init(kind, of: storedUser)
    self.count = count
  }

  /// Describes the refusal of a `SESSION.LOCK`. Returns nil for another command, or if the client
  /// is going to repeat it.
  package init?(lock arguments: [[UInt8]], user: [UInt8], refusal: SessionReply) {
    let found: (Namespace, [String: [UInt8]])? = RequestArguments.withView(of: arguments) { view in
      guard let request = SessionRequest(view),
        request.arguments.argument(0).flatMap({ SessionCommand.named($0) })?.kind == .lock
      else { return nil }
      let words = request.arguments
      let options = stride(from: 2, to: words.count - 1, by: 2).map {
        (ArgumentReader.word(words[$0]), Array(words[$0 + 1]))
      }
      return (request.namespace, Dictionary(options) { first, _ in first })
    }
    guard let (namespace, options) = found,
      refusal.errorWord != .lockBusy
        || options["LATER", default: []].allSatisfy({ $0 == UInt8(ascii: "0") })
    else { return nil }
    self.init(.lock, in: namespace)
    (self.user, route) = (user, options["LABEL"].map(Self.label))
    explain(refusal)
  }

  /// Takes the cause from the error that the client gets.
  package mutating func explain(_ reply: SessionReply) {
    if case .error(let text) = reply { cause = String(text.drop { $0 != " " }.dropFirst()) }
  }

  /// A client's name for a route or a key, as a short line of text.
  static func label(_ name: [UInt8]) -> String {
    String(decoding: name.prefix(100).map { $0 < 0x20 || $0 == 0x7F ? 0x3F : $0 }, as: UTF8.self)
  }
}
