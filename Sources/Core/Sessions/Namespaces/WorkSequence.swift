// SPDX-License-Identifier: Apache-2.0
import RESP

/// A command that runs other commands, one at a time.
protocol WorkSequence: SessionWork {
  var current: any SessionWork { get set }
  var nowMilliseconds: Int64 { get set }
  /// Handles the reply of ``current``.
  mutating func finished(_ reply: SessionReply) -> SessionStep
}

extension WorkSequence {
  mutating func run(_ work: any SessionWork) -> SessionStep {
    current = work
    return start(isFenced: false, nowMilliseconds: nowMilliseconds)
  }

  mutating func follow(_ step: SessionStep) -> SessionStep {
    if case .reply(let reply) = step { finished(reply) } else { step }
  }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep {
    self.nowMilliseconds = nowMilliseconds
    return follow(current.start(isFenced: isFenced, nowMilliseconds: nowMilliseconds))
  }

  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    self.nowMilliseconds = nowMilliseconds
    return follow(current.received(answer, nowMilliseconds: nowMilliseconds))
  }

  mutating func resumed(nowMilliseconds: Int64) -> SessionStep {
    self.nowMilliseconds = nowMilliseconds
    return follow(current.resumed(nowMilliseconds: nowMilliseconds))
  }

  mutating func failed(_ word: ErrorWord?) -> SessionStep? {
    current.failed(word).map { follow($0) }
  }
  mutating func missedLead() -> SessionStep? { current.missedLead().map { follow($0) } }
  mutating func confirmed(_ isConfirmed: Bool) -> SessionStep {
    follow(current.confirmed(isConfirmed))
  }
  mutating func expect(_ hints: SessionHints) { current.expect(hints) }
  mutating func receivedLead(_ reply: UnsafeRawBufferPointer) { current.receivedLead(reply) }
  mutating func writeReplyWasLost() { current.writeReplyWasLost() }
  mutating func continuesIfRevoked() -> Bool { current.continuesIfRevoked() }
  var learned: SessionHint? { current.learned }
  var lockRelease: LockRelease? { current.lockRelease }
  var isOutdated: Bool { current.isOutdated }
  var isUndoing: Bool { current.isUndoing }
  var needsVersionCheck: Bool { current.needsVersionCheck }
  var target: SessionTarget? { current.target }
  var confirmsEarlierRevocations: Bool { current.confirmsEarlierRevocations }
}

extension SessionReply {
  /// The reply to a revocation that also ran as `other`. For other commands, it is this reply.
  func adding(_ other: SessionReply) -> SessionReply {
    guard let count = revokedCount, let otherCount = other.revokedCount else { return self }
    let isConfirmed = [self, other].allSatisfy { SessionOperation.isConfirmed($0) == true }
    return Confirmation.reply(count: count + otherCount, isConfirmed: isConfirmed)
  }

  private var revokedCount: Int64? { field("count")?.clampedInteger }

  func field(_ name: String) -> RESPValue? {
    if case .fields(let fields) = self { fields.first { $0.name == name }?.value } else { nil }
  }

  var meansMissingSession: Bool {
    switch self {
    case .value(let value): value == .null
    case .error(let text): ErrorWord(of: text) == .noSession
    case .fields: revokedCount == 0
    case .rows: false
    }
  }
}
