// SPDX-License-Identifier: Apache-2.0
import RESP

/// The JSON messages that announce revocations to subscribers on every host.
///
/// The script that revokes a session also publishes its event. A daemon that dies can therefore not
/// leave a revocation unannounced.
package struct RevocationEvents: Sendable {
  package static let channel: StaticString = "__holdfast__:revocations"

  /// A subscription to this prefix and a name selects that namespace's events.
  /// Unlike other connection state, clients restore it when they reconnect.
  private static let selectorPrefix = bytes("__holdfast__:namespace:")

  /// Channels ignore databases and key prefixes, so each message names its set of sessions.
  private let scope: [UInt8]
  private let unnamedHead: String

  package init(_ configuration: SessionConfiguration) {
    let database = configuration.isCluster ? 0 : configuration.database
    scope = bytes("\(database):\(configuration.prefix)")
    unnamedHead = Self.head(scope: scope)
  }

  private static func head(scope: [UInt8]) -> String {
    #"{"scope":"\#(IndexMember.handle(of: scope).prefix(8))","#
  }

  private func head(_ namespace: Namespace) -> String {
    namespace.isNamed ? Self.head(scope: namespace.name + bytes("@") + scope) : unnamedHead
  }

  /// The event for a session or an attached key. Only a session's entry implies its namespace.
  func session(_ member: [UInt8], _ reason: EndReason, in namespace: Namespace? = nil) -> [UInt8] {
    let head = head(namespace ?? Namespace(ofSession: member))
    let handle = IndexMember.handle(of: member)
    return bytes(head + #""type":"session","handle":"\#(handle)","reason":"\#(reason.name)"}"#)
  }

  /// The event for all of a user's sessions, which includes those that the index lacks.
  ///
  /// - Parameter spared: The index entry that stays valid, or empty.
  func user(_ stored: [UInt8], sparing spared: [UInt8]) -> [UInt8] {
    let (namespace, user) = Namespace.split(user: stored)
    let name = RESPValue.bulk(user).json()
    let except = spared.isEmpty ? "null" : #""\#(IndexMember.handle(of: spared))""#
    return bytes(head(namespace) + #""type":"user","user":\#(name),"except":\#(except)}"#)
  }

  var allUsers: [UInt8] { bytes(unnamedHead + #""type":"all"}"#) }

  /// Whether an event is about this namespace, under this prefix and in this database.
  package func concerns(_ event: [UInt8], _ namespace: Namespace) -> Bool {
    // The drivers of 1.3 log out such a user only to leave a marker. An app could not look it up.
    guard !event.starts(with: (head(namespace) + #""type":"user","user":"holdfast-logout:"#).utf8)
    else { return false }
    return event.starts(with: head(namespace).utf8) || event == allUsers
  }

  /// The event in a pushed message, or nil if the message is from another channel.
  package static func event(in message: RESPValue, includesPatterns: Bool) -> [UInt8]? {
    guard let fields = message.elements, fields.count >= 3,
      fields[0].text == "message" || includesPatterns && fields[0].text == "pmessage",
      fields[fields.count - 2].text == channel.description
    else { return nil }
    return fields.last?.bulk ?? []
  }

  /// The unvalidated namespace in a channel's name, or nil for any other channel.
  package static func selector(inChannel name: some Collection<UInt8>) -> [UInt8]? {
    name.starts(with: selectorPrefix) ? Array(name.dropFirst(selectorPrefix.count)) : nil
  }
}

extension Fragment {
  /// Publishes the Lua expression `event` unless it is nil. An ACL that forbids the channel must
  /// not prevent the revocation.
  static func announce(_ event: String) -> String {
    "if \(event) then redis.pcall('PUBLISH', '\(RevocationEvents.channel)', \(event)) end"
  }
}
