// SPDX-License-Identifier: Apache-2.0
import RESP

/// Identifies one request's turn: `turn:`, the route, a digest of the session id and a random part.
///
/// It outlives the turn, so that the end of a slow request still counts for its route.
package struct TurnToken: Hashable, Sendable {
  private static let mark = bytes("turn:")
  private static let sessionLength = 8
  private static let randomLength = 16
  /// The length of the part that all tokens of a route share.
  static let routePrefixLength = mark.count + AppRoute.digestLength

  let text: [UInt8]

  init(_ route: AppRoute, _ id: SessionID, _ random: inout some RandomNumberGenerator) {
    text =
      Self.mark + route.digest + Self.digest(of: id)
      + Hexadecimal.random(bytes: Self.randomLength / 2, &random)
  }

  /// Returns nil for any other text, such as a lock's token.
  init?(_ text: some Collection<UInt8>) {
    guard text.count == Self.routePrefixLength + Self.sessionLength + Self.randomLength,
      text.starts(with: Self.mark),
      text.dropFirst(Self.mark.count).allSatisfy({ (0x30...0x66).contains($0) })
    else { return nil }
    self.text = Array(text)
  }

  package var route: AppRoute {
    AppRoute(digest: Array(text[Self.mark.count..<Self.routePrefixLength]))
  }

  /// Whether the turn was taken under this id.
  func belongs(to id: SessionID) -> Bool {
    text[Self.routePrefixLength...].starts(with: Self.digest(of: id))
  }

  private static func digest(of id: SessionID) -> [UInt8] {
    Array(IndexMember.handle(of: id.text).utf8.prefix(sessionLength))
  }
}

/// The option `TURN` of a `SESSION.GET`.
package struct TurnOption: Sendable {
  package let route: AppRoute
  let target: SessionTarget
  /// Nil with `NOWAIT`.
  let waitMilliseconds: Int64?
}

/// What a worker tells its host's turn queue.
package struct TurnRequest: Sendable, Equatable {
  package enum Kind: Sendable, Equatable {
    /// Without a wait, a turn that is taken gives `LOCKBUSY`.
    case take(waitMilliseconds: Int64?)
    /// Follows a `NOMASTER`, once the request has read its session. It also waits for a master that
    /// accepts writes, because the requests that a failover has delayed would otherwise all
    /// continue together.
    case retake(waitMilliseconds: Int64?)
    /// The version is that of the request's change, or nil if it made none. There is no reply.
    case end(savedVersion: Int64?)
  }

  package private(set) var kind: Kind
  package let token: TurnToken
  let name: LockName

  init(_ kind: Kind, _ token: TurnToken, session stored: [UInt8], _ keys: SessionKeys) {
    (self.kind, self.token, name) = (kind, token, LockName(keys.turn(stored)))
  }

  /// The same request after a `NOMASTER`.
  var repeated: TurnRequest {
    var request = self
    if case .take(let wait) = kind { request.kind = .retake(waitMilliseconds: wait) }
    return request
  }

  /// The end of a request whose session now has this id. A new id counts as a change.
  init(ending token: TurnToken, of target: SessionTarget, savedVersion: Int64?, _ keys: SessionKeys)
  {
    let version = token.belongs(to: target.id) ? savedVersion : WriteCondition.versionMax
    self.init(.end(savedVersion: version), token, session: target.stored, keys)
  }

  /// Returns nil unless the command is a `SESSION.UNLOCK` with a turn's token.
  package init?(unlocking request: SessionRequest, _ context: SessionContext) {
    guard let token = request.arguments.argument(2).flatMap({ TurnToken($0) }),
      let id = SessionID(Array(request.arguments[1]))
    else { return nil }
    let target = SessionTarget(id, context.configuration.idStorage, in: request.namespace)
    self.init(ending: token, of: target, savedVersion: nil, context.keys)
  }
}
