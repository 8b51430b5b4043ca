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

  /// Returns nil unless the command has ended a session, or is a save that was finally refused.
  init?(_ command: SessionCommand.Kind, _ work: borrowing any SessionWork, _ reply: SessionReply) {
    let found: (kind: Kind, count: Int64?)
    switch command {
    case .destroy: found = (.destroyed, reply.field("count")?.integerValue)
    case .kill: found = (.killed, reply.field("count")?.integerValue)
    case .logoutAll:
      found = (.logout, reply.field("count")?.integerValue)
      sparesOne = ((copy work) as? UserLogout)?.sparesOne ?? false
    case .create, .import, .regenerate:
      found = (.evicted, reply.field("evicted")?.elements.map { Int64($0.count) })
    case .set:
      guard reply.errorWord == .lockBusy, let options = ((copy work) as? SessionSet)?.parallel
      else { return nil }
      let kind: Kind = reply == .stillLocked() ? .lock : reply == .idReplaced ? .newID : .conflict
      found = (kind, kind == .lock && options.waitsLater ? 0 : 1)
      route = options.label.map(Self.label)
    case .get, .touch, .bind, .list, .attach, .login, .stats, .sweep, .lock, .extend, .unlock,
      .help:
      return nil
    }
    guard let count = found.count, count > 0, let subject = work.subject else { return nil }
    (kind, self.count) = (found.kind, count)
    (namespace, user) = Namespace.split(user: subject)
    // A key's name can hold a secret, as in OAuth libraries, and reports include the journal.
    if kind == .conflict {
      cause = "another request has changed the same key"
    } else {
      explain(reply)
    }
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
