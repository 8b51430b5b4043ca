// SPDX-License-Identifier: Apache-2.0
import RESP

/// The lock table's answer to a command and, for a grant, the session's version at that moment.
package struct LockOutcome: Sendable {
  /// The last field of a grant, which is not for the client: the session's version at the grant.
  static let versionField = "sessionVersion"

  /// The client's reply.
  package let reply: SessionReply
  private let sessionVersion: RESPValue?

  package init(_ answer: SessionReply) {
    guard case .fields(let fields) = answer, let last = fields.last, last.name == Self.versionField
    else {
      (reply, sessionVersion) = (answer, nil)
      return
    }
    (reply, sessionVersion) = (.fields(fields.dropLast()), last.value)
  }

  /// Adds the reply to a `SESSION.GET` to a grant. Returns nil unless that read has seen every save
  /// of the previous holder.
  package func reply(including read: SessionReply, _ version: RESPVersion) -> SessionReply? {
    guard case .fields(let grant) = reply, case .fields(let session) = read, let sessionVersion,
      read.field("version") == sessionVersion, read.field("id") == .null
    else { return nil }
    let value: RESPValue =
      version == .two ? .array(session.map(\.value)) : .fields(session.map { ($0.name, $0.value) })
    return .fields(grant + [.init("session", value)])
  }
}
