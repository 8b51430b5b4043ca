// SPDX-License-Identifier: Apache-2.0
import RESP

/// A command of several steps, each of which says what comes after its replies.
///
/// No step touches more than one hash slot, so others' commands come in between, and the daemon may
/// end after any step. A command orders its steps so that neither does harm. Each step may be run
/// twice. Where the master changes, the command begins again, by the same nonces.
protocol Procedure: SessionWork {
  var flow: Flow<Self> { get set }
  /// The first step; also the first one at another master.
  mutating func begin() -> SessionStep
  /// What to answer where a step has failed; nil: the error.
  mutating func interrupted(by word: ErrorWord?) -> SessionStep?
}

/// Where a ``Procedure`` stands.
struct Flow<Work>: Sendable {
  /// What comes after a step.
  typealias Next = @Sendable (inout Work) -> SessionStep
  /// What comes after a step that has found something out.
  typealias Then<Value> = @Sendable (inout Work, Value) -> SessionStep

  let context: SessionContext
  fileprivate(set) var nowMilliseconds: Int64 = 0
  /// As they were read last.
  var epochs = Epochs()
  /// What was ended in this command, and had lived until then.
  var ended = EndedMembers()
  /// The client's answer, once the steps that are left cannot change it.
  var outcome: SessionReply?
  /// Ends once more what was being ended when the master was lost, before the command begins again:
  /// it would not find these sessions a second time.
  var recall: Then<Next>?
  /// Whether the command begins again at another master.
  private let beginsAgain: Bool
  /// Nil in a command that needs no steps, as nearly every read.
  fileprivate var batch: Batch?
  fileprivate var next: Then<[RESPValue]>?
  fileprivate var hasReplies = false
  /// A write was handed out, which a former master may have executed.
  fileprivate var hasWrites = false
  fileprivate var isStale = false
  fileprivate var restarts = 0

  init(_ context: SessionContext, beginsAgain: Bool = true) {
    self.context = context
    self.beginsAgain = beginsAgain
  }

  mutating func masterChanged() { isStale = beginsAgain && hasReplies }
}

// What a command's steps are made of.
extension Procedure {
  typealias Next = Flow<Self>.Next
  typealias Then = Flow<Self>.Then

  var context: SessionContext { flow.context }
  var keys: SessionKeys { flow.context.keys }

  /// Sends calls together. An optional call that fails has the reply null.
  mutating func send(_ calls: [RedisCall], then next: @escaping Then<[RESPValue]>) -> SessionStep {
    flow.batch = Batch(calls.map { flow.epochs.global.adapt($0, keys) })
    flow.next = next
    if calls.contains(where: \.isWrite) { flow.hasWrites = true }
    return proceed()
  }

  /// Sends one call of a script, behind others whose replies do not matter.
  mutating func run(
    _ call: RedisCall, behind others: [RedisCall] = [], then next: @escaping Then<ScriptAnswer>
  ) -> SessionStep {
    send(others + [call]) { work, replies in
      replies.last.flatMap(ScriptAnswer.init).map { next(&work, $0) } ?? .unexpected
    }
  }

  mutating func pause(milliseconds: Int64, then next: @escaping Next) -> SessionStep {
    flow.next = { work, _ in next(&work) }
    return .pause(milliseconds: milliseconds)
  }

  /// Asks whether a replica has all that was written so far.
  mutating func confirm(then next: @escaping Then<Bool>) -> SessionStep {
    flow.next = { work, replies in next(&work, replies == [.boolean(true)]) }
    return .confirm(timeoutMilliseconds: context.configuration.confirmationMilliseconds)
  }

  /// Answers the client after these calls, whatever becomes of them.
  mutating func reply(_ reply: SessionReply, after calls: [RedisCall]) -> SessionStep {
    flow.outcome = reply
    return send(calls) { _, _ in .reply(reply) }
  }

  private mutating func proceed() -> SessionStep {
    if let call = flow.batch?.nextCall() { return .call(call) }
    return goOn(with: flow.batch?.allReplies ?? [])
  }

  private mutating func goOn(with replies: [RESPValue]) -> SessionStep {
    guard let next = flow.next.take() else { return .unexpected }
    return next(&self, replies)
  }

  private mutating func beginAgain() -> SessionStep {
    guard flow.restarts < Scan.restartsMax else {
      return interrupted(by: .noMaster)
        ?? .reply(.error("ERR the master changed too many times; try again later"))
    }
    // A refusal stays one: only what it leaves behind was being cleared away.
    if let outcome = flow.outcome, case .error = outcome { return .reply(outcome) }
    flow.restarts += 1
    flow.isStale = false
    flow.epochs.forget()
    guard let recall = flow.recall else { return begin() }
    return recall(&self) { $0.begin() }
  }

  /// Takes the reply to a call before the last one.
  mutating func take(lead reply: UnsafeRawBufferPointer) {
    flow.hasReplies = true
    flow.batch?.receiveLead(reply)
  }

  /// Takes the reply to the last call.
  mutating func take(_ reply: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    flow.nowMilliseconds = nowMilliseconds
    if flow.isStale { return beginAgain() }
    flow.hasReplies = true
    flow.batch?.receive(reply)
    return proceed()
  }

  /// Takes an error in the place of that reply.
  mutating func take(error word: ErrorWord?) -> SessionStep? {
    guard word != .noMaster else {
      let isDoubtful = flow.hasWrites && flow.restarts > 0 || flow.batch?.isHalfWritten == true
      return interrupted(by: word) ?? (isDoubtful ? .interrupted : nil)
    }
    guard flow.batch?.isOptional == true else { return interrupted(by: word) }
    return take(.null, nowMilliseconds: flow.nowMilliseconds)
  }

  /// The first step, at this time.
  mutating func begin(nowMilliseconds: Int64) -> SessionStep {
    flow.nowMilliseconds = nowMilliseconds
    return begin()
  }
}

// As the data path drives it.
extension Procedure {
  mutating func expect(_ hints: SessionHints) {
    flow.epochs.global = hints.globalEpoch
    if let target { flow.epochs.user = hints[target.stored]?.user }
  }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep {
    begin(nowMilliseconds: nowMilliseconds)
  }

  mutating func receivedLead(_ reply: UnsafeRawBufferPointer) { take(lead: reply) }

  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    take(answer, nowMilliseconds: nowMilliseconds)
  }

  mutating func failed(_ word: ErrorWord?) -> SessionStep? { take(error: word) }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? { flow.outcome.map { .reply($0) } }

  mutating func confirmed(_ isConfirmed: Bool) -> SessionStep {
    goOn(with: [.boolean(isConfirmed)])
  }

  mutating func resumed(nowMilliseconds: Int64) -> SessionStep {
    flow.nowMilliseconds = nowMilliseconds
    return flow.isStale ? beginAgain() : goOn(with: [])
  }

  mutating func masterChanged() { flow.masterChanged() }

  var isOutdated: Bool { flow.isStale }

  var learned: SessionHint? { flow.epochs.hint }
}

/// Entries of users' indexes, each once, in the order in which they came.
struct EndedMembers: Sendable {
  private(set) var all: [[UInt8]] = []
  private var known: Set<[UInt8]> = []

  mutating func add(_ member: [UInt8]) {
    if known.insert(member).inserted { all.append(member) }
  }

  var handles: [RESPValue] { all.map { .text(IndexMember.handle(of: $0)) } }
}

/// Calls whose replies need no more than another form.
struct Question: Procedure {
  var flow: Flow<Self>
  private let calls: [RedisCall]
  private let translate: @Sendable ([RESPValue]) -> SessionReply

  init(
    _ context: SessionContext, _ calls: [RedisCall],
    _ translate: @escaping @Sendable ([RESPValue]) -> SessionReply
  ) {
    flow = Flow(context)
    self.calls = calls
    self.translate = translate
  }

  mutating func begin() -> SessionStep { send(calls) { .reply($0.translate($1)) } }
}
