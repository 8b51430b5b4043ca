// SPDX-License-Identifier: Apache-2.0
import TestSupport
import RESP
import Testing

@testable import Sessions

/// What a command says when an error comes between its calls.
@Suite struct OutcomeTests {
  private static let id = [UInt8](repeating: UInt8(ascii: "a"), count: 64)
  private static let noMaster = RESPValue.error("NOMASTER none in time; nothing was executed")
  private static let uncertain = RESPValue.error("UNCERTAIN it may have been executed")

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
          version: 1, digest: 0, isCompressed: false, idleMilliseconds: 1000, epoch: nil,
          slidesMilliseconds: 1000),
        globalEpoch: GlobalEpoch(value: nil, sentMilliseconds: 0)))
    return hints
  }

  @Test func possiblyExecutedWriteIsUncertain() throws {
    var set = try Self.operation("SESSION.SET", "ID", "data")
    let first = set.start(nowMilliseconds: 0, hints: Self.hints())
    #expect(Self.script(first) == "write")
    guard case .call = set.received(Self.uncertain, nowMilliseconds: 0) else { throw Unexpected() }
    #expect(Self.word(set.received(Self.noMaster, nowMilliseconds: 0)) == "UNCERTAIN")
  }

  /// The call under way is not sent to the next master, and the former one may have executed it.
  @Test func restartedCommandIsUncertainWithoutMaster() throws {
    var destroy = try Self.operation("SESSION.DESTROY", "ID")
    _ = destroy.start(nowMilliseconds: 0)
    let epochs = RESPValue.array([.null])
    #expect(Self.script(destroy.received(epochs, nowMilliseconds: 0)) == "destroy")
    destroy.masterChanged()
    #expect(destroy.isOutdated)
    _ = destroy.received(.null, nowMilliseconds: 0)
    #expect(Self.word(destroy.received(Self.noMaster, nowMilliseconds: 0)) == "UNCERTAIN")
  }

  @Test(arguments: [
    ("7: WRONGTYPE no hash", "WRONGTYPE"), ("7: @user_script: 7: attempt to index nil", "ERR"),
  ])
  func extractsErrorCodeFromRedis6ScriptError(rest: String, word: String) {
    let text = "ERR Error running script (call to f_77): @user_script:" + rest
    #expect(SessionReply.error(SessionOperation.withoutScript(text)).word == word)
  }

  @Test func returnsUnreplicatedImmediately() throws {
    var set = try Self.operation("SESSION.SET", "ID", "data")
    _ = set.start(nowMilliseconds: 0, hints: Self.hints())
    let step = set.received(.error("UNREPLICATED by 0 replicas"), nowMilliseconds: 0)
    #expect(Self.word(step) == "UNREPLICATED")
  }
}
