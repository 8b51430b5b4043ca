// SPDX-License-Identifier: Apache-2.0
import TestSupport
import RESP
import Testing

@testable import Sessions

/// What commands of several calls say when an error comes between, or another master.
@Suite struct OutcomeTests {
  private static let id = [UInt8](repeating: UInt8(ascii: "a"), count: 64)
  private static let noMaster = RESPValue.error("NOMASTER none in time; nothing was executed")
  private static let uncertain = RESPValue.error("UNCERTAIN it may have been executed")

  private static func ok(_ values: RESPValue...) -> RESPValue {
    .array([.bulk(bytes("OK"))] + values)
  }

  private static func operation(_ words: String...) throws -> SessionOperation {
    var random = SeededGenerator(seed: 1)
    let parsed = SessionOperation.parse(
      words.map { $0 == "ID" ? id : bytes($0) }, SessionContext(SessionConfiguration()),
      random: &random)
    guard case .operation(let operation) = parsed else { throw Unexpected() }
    return operation
  }

  private struct Unexpected: Error {}

  private static func script(_ step: SessionStep) -> String? {
    if case .call(let call) = step { call.script?.name } else { nil }
  }

  private static func word(_ step: SessionStep) -> String? {
    if case .reply(let reply) = step { reply.word } else { nil }
  }

  /// The session was read here: the next write is a short one.
  private static func hints() -> SessionHints {
    var hints = SessionHints()
    hints.learn(
      SessionHint(
        stored: SessionID(id)?.stored(as: .hashed) ?? [], user: nil,
        content: SessionHint.Content(
          version: 1, digest: 0, isPacked: false, idleMilliseconds: 1000, epoch: nil,
          slidesMilliseconds: 1000), globalEpoch: GlobalEpoch(value: nil, askedMilliseconds: 0)))
    return hints
  }

  @Test func aWriteThatMayHaveBeenExecutedIsNotToldAsNotExecuted() throws {
    var set = try Self.operation("SESSION.SET", "ID", "data")
    let first = set.start(nowMilliseconds: 0, hints: Self.hints())
    #expect(Self.script(first) == "write")
    #expect(Self.script(set.received(Self.uncertain, nowMilliseconds: 0)) == "set")
    #expect(Self.word(set.received(Self.noMaster, nowMilliseconds: 0)) == "UNCERTAIN")
  }

  @Test func aWriteThatIsNotReplicatedIsSaidToBeSoAtOnce() throws {
    var set = try Self.operation("SESSION.SET", "ID", "data")
    _ = set.start(nowMilliseconds: 0, hints: Self.hints())
    let step = set.received(.error("UNREPLICATED by 0 replicas"), nowMilliseconds: 0)
    #expect(Self.word(step) == "UNREPLICATED")
  }

  @Test func aLogoutIsToldToTheNextMasterFromTheStart() throws {
    var logout = try Self.operation("SESSION.LOGOUTALL", "u")
    let first = logout.start(nowMilliseconds: 0)
    #expect(Self.script(first) == "logoutall")
    let ended = Self.ok(.integer(2), .integer(0), .bulk(bytes("old")), .integer(1))
    #expect(Self.script(logout.received(ended, nowMilliseconds: 0)) == "detachall")
    logout.masterChanged()
    let page = Self.ok(.integer(3), .integer(0))
    #expect(logout.received(page, nowMilliseconds: 0) == first, "by the same nonce")
    _ = logout.received(ended, nowMilliseconds: 0)
    guard case .confirm = logout.received(page, nowMilliseconds: 0) else { throw Unexpected() }
    guard case .reply(let reply) = logout.confirmed(true, nowMilliseconds: 0) else {
      throw Unexpected()
    }
    #expect(reply["count"] == .integer(5), "counted once")
  }

  @Test(arguments: ["u", "*"]) func aLogoutThatIsCutShortSaysSo(_ user: String) throws {
    var logout = try Self.operation("SESSION.LOGOUTALL", user)
    _ = logout.start(nowMilliseconds: 0)
    #expect(Self.word(logout.received(Self.noMaster, nowMilliseconds: 0)) == "NOMASTER")
    _ = logout.start(nowMilliseconds: 0)
    let ended = Self.ok(.integer(2), .integer(0), .bulk(bytes("old")), .integer(1))
    let next = logout.received(ended, nowMilliseconds: 0)
    if case .pause = next { _ = logout.resumed(nowMilliseconds: 1000) }
    #expect(Self.word(logout.received(Self.noMaster, nowMilliseconds: 0)) == "UNCERTAIN")
  }

  @Test func aLoginIsToldToTheNextMasterFromTheStart() throws {
    var login = try Self.operation("SESSION.REGENERATE", "ID", "USER", "u", "LOGIN")
    let first = login.start(nowMilliseconds: 0)
    let won = Self.ok(.integer(0), .bulk([]))
    #expect(Self.script(login.received(won, nowMilliseconds: 0)) == "login")
    login.masterChanged()
    #expect(login.received(Self.ok(), nowMilliseconds: 0) == first, "by the same nonce")
    _ = login.received(won, nowMilliseconds: 0)
    guard case .confirm = login.received(Self.ok(), nowMilliseconds: 0) else { throw Unexpected() }
  }

  /// The old id is gone: an error would log the user out.
  @Test(arguments: [false, true]) func aLoginAnswersTheNewIDWithoutAMaster(isRepeat: Bool) throws {
    var login = try Self.operation("SESSION.REGENERATE", "ID", "USER", "u", "LOGIN")
    _ = login.start(nowMilliseconds: 0)
    _ = login.received(Self.ok(.integer(0), .bulk([])), nowMilliseconds: 0)
    if isRepeat {
      login.masterChanged()
      _ = login.received(Self.ok(), nowMilliseconds: 0)
    }
    guard case .reply(let reply) = login.received(Self.noMaster, nowMilliseconds: 0) else {
      throw Unexpected()
    }
    #expect(reply["won"] == .integer(1) && reply["state"] == .text("pending"))
    #expect(login.pendingDenials.count == 1)
  }
}
