// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func bind(_ reader: inout ArgumentReader) throws(CommandError) -> any SessionWork {
    let target = target(&reader)
    let isNone = reader.keyword(["NONE"]) != nil
    let binding = isNone ? nil : try reader.binding()
    if !isNone { try reader.finish() }
    if isNone, try reader.option() != nil {
      throw reader.failure("NONE cannot be combined with ENFORCE or REPORT")
    }
    guard let target else { return ImmediateReply(reply: .noSession) }
    return SessionBind(target, self, binding)
  }
}

/// `SESSION.BIND`. During a grace period, it applies to the session's successor.
struct SessionBind: Procedure {
  var flow: Flow<Self>
  private var followed: SessionTarget
  private let binding: Binding?

  init(_ target: SessionTarget, _ context: SessionContext, _ binding: Binding?) {
    flow = Flow(context, canRestart: false)
    followed = target
    self.binding = binding
  }

  var target: SessionTarget? { followed }

  mutating func begin() -> SessionStep {
    let (key, arguments) = (keys.session(followed.stored), Binding.scriptArguments(binding))
    return runWithEpochs {
      RedisCall(SessionScript.bind, [key], $0.arguments + arguments)
    } then: {
      $0.bound($1)
    }
  }

  private mutating func bound(_ answer: ScriptAnswer) -> SessionStep {
    switch answer.word {
    case .ok: .reply(.value(.simple("OK")))
    case .none: .reply(.noSession)
    case .moved: followed.follow(answer) ? begin() : followed.limitError ?? .reply(.noSession)
    case .mismatch, .conflict, .lockLost, .limit, .taken, .more, .epoch, .wait: .unexpected
    }
  }
}
