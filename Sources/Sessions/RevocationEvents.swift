// SPDX-License-Identifier: Apache-2.0
import RESP

/// The JSON messages that announce revocations to subscribers on every host.
///
/// The script that revokes a session also publishes its event. A daemon that dies can therefore not
/// leave a revocation unannounced.
package struct RevocationEvents: Sendable {
  package static let channel: StaticString = "__holdfast__:revocations"

  /// Channels ignore databases and key prefixes, so each message names its set of sessions.
  private let head: String

  package init(_ configuration: SessionConfiguration) {
    let database = configuration.isCluster ? 0 : configuration.database
    let scope = IndexMember.handle(of: bytes("\(database):\(configuration.prefix)")).prefix(8)
    head = #"{"scope":"\#(scope)","#
  }

  /// The event for a session or an attached key.
  func session(_ member: [UInt8], _ reason: EndReason) -> [UInt8] {
    let handle = IndexMember.handle(of: member)
    return bytes(head + #""type":"session","handle":"\#(handle)","reason":"\#(reason.name)"}"#)
  }

  /// The event for all of a user's sessions, which includes those that the index lacks.
  ///
  /// - Parameter spared: The index entry that stays valid, or empty.
  func user(_ user: [UInt8], sparing spared: [UInt8]) -> [UInt8] {
    let name = RESPValue.bulk(user).json()
    let except = spared.isEmpty ? "null" : #""\#(IndexMember.handle(of: spared))""#
    return bytes(head + #""type":"user","user":\#(name),"except":\#(except)}"#)
  }

  var allUsers: [UInt8] { bytes(head + #""type":"all"}"#) }

  /// Whether a pushed message is an event for sessions with another prefix or database.
  package func isForeign(_ message: RESPValue) -> Bool {
    guard let fields = message.elements, fields.count == 3, fields[0].text == "message",
      fields[1].text == Self.channel.description
    else { return false }
    return !(fields[2].bulk ?? []).starts(with: head.utf8)
  }
}

extension Fragment {
  /// Publishes the Lua expression `event` unless it is nil. An ACL that forbids the channel must
  /// not prevent the revocation.
  static func announce(_ event: String) -> String {
    "if \(event) then redis.pcall('PUBLISH', '\(RevocationEvents.channel)', \(event)) end"
  }
}
