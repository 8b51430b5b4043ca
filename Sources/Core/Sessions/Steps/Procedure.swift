// SPDX-License-Identifier: Apache-2.0
import RESP

/// A command of several steps, each of which names its continuation.
///
/// No step touches more than one hash slot, so other commands can interleave, and the daemon may
/// die after any step. A command orders its steps so that both are harmless. Every step is safe to
/// retry. After a failover, the command restarts with the same nonces.
protocol Procedure: SessionWork {
  var flow: Flow<Self> { get set }
  /// The first step, also after a restart.
  mutating func begin() -> SessionStep
  /// The step after a failed call. Nil passes the error to the client.
  mutating func interrupted(by word: ErrorWord?) -> SessionStep?
}

/// The progress of a ``Procedure``.
struct Flow<Work>: Sendable {
  /// A continuation.
  typealias Next = @Sendable (inout Work) -> SessionStep
  /// A continuation that receives a step's result.
  typealias Then<Value> = @Sendable (inout Work, Value) -> SessionStep

  let context: SessionContext
  fileprivate(set) var nowMilliseconds: Int64 = 0
  /// The most recently read epochs.
  var epochs = Epochs()
  /// The live entries that this command has revoked.
  var revoked = RevokedMembers()
  /// The client's reply, once the remaining steps cannot change it.
  var outcome: SessionReply?
  /// Repeats the revocations in progress before a restart, which would not find those sessions
  /// again.
  var revokeAgain: Then<Next>?
  /// The entry of `sessions:active` that the caller writes after the reply.
  var activation: Activation?
  /// See ``SessionHints/prunedUntilMilliseconds(of:)``, for the user who logs in.
  var prunedUntilMilliseconds = Int64.min
  /// Calls that remove the index entries of deleted keys, once replicas have the deletions.
  var postponedRemovals: [RedisCall] = []
  /// Whether the command restarts after a failover.
  private let canRestart: Bool
  /// Nil in a command without steps, which includes nearly every read.
  fileprivate var batch: Batch?
  fileprivate var next: Then<[RESPValue]>?
  fileprivate var hasReplies = false
  /// A write was sent, which a previous master may have executed.
  fileprivate var hasWrites = false
  fileprivate var isStale = false
  fileprivate(set) var restarts = 0

  init(_ context: SessionContext, canRestart: Bool = true) {
    self.context = context
    self.canRestart = canRestart
  }

  mutating func masterChanged() { isStale = canRestart && hasReplies }
}

extension Procedure {
  typealias Next = Flow<Self>.Next
  typealias Then = Flow<Self>.Then

  var context: SessionContext { flow.context }
  var keys: SessionKeys { flow.context.keys }
  var logouts: [PendingRevocation] { flow.revoked.revocations(context) }
  var activation: Activation? { flow.activation }

  /// Pipelines calls. An optional call that fails gets a null reply.
  mutating func send(_ calls: [RedisCall], then next: @escaping Then<[RESPValue]>) -> SessionStep {
    flow.batch = Batch(calls)
    flow.next = next
    if calls.contains(where: \.isWrite) { flow.hasWrites = true }
    return proceed()
  }

  /// Runs a script after other calls whose replies are ignored.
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

  /// Passes whether a replica has all writes so far.
  mutating func confirm(coversReads: Bool = true, then next: @escaping Then<Bool>) -> SessionStep {
    flow.next = { work, replies in next(&work, replies == [.boolean(true)]) }
    return .confirm(
      timeoutMilliseconds: context.configuration.confirmationMilliseconds, coversReads: coversReads)
  }

  /// In a cluster, waits for replicas first, so that a failover cannot keep the next step's write
  /// and lose an earlier one on another shard. A replica that is down only causes a delay.
  mutating func afterReplication(then next: @escaping Next) -> SessionStep {
    keys.isCluster ? confirm(coversReads: false) { work, _ in next(&work) } : next(&self)
  }

  /// Replies to the client after these calls, even if they fail.
  mutating func reply(_ reply: SessionReply, after calls: [RedisCall]) -> SessionStep {
    flow.outcome = reply
    return send(calls) { _, _ in .reply(reply) }
  }

  private mutating func proceed() -> SessionStep {
    if let call = flow.batch?.nextCall() { return .call(call) }
    return resume(with: flow.batch?.allReplies ?? [])
  }

  private mutating func resume(with replies: [RESPValue]) -> SessionStep {
    guard let next = flow.next.take() else { return .unexpected }
    return next(&self, replies)
  }

  private mutating func restart() -> SessionStep {
    guard flow.restarts < Scan.restartsMax else {
      return interrupted(by: .noMaster)
        ?? .reply(.error("ERR the master changed too many times; try again later"))
    }
    // A refusal is final; only its cleanup was interrupted.
    if let outcome = flow.outcome, case .error = outcome { return .reply(outcome) }
    flow.restarts += 1
    flow.isStale = false
    flow.epochs.forget()
    flow.postponedRemovals = []
    guard let revokeAgain = flow.revokeAgain else { return begin() }
    return revokeAgain(&self) { $0.begin() }
  }

  /// Handles the reply to a leading call.
  mutating func handle(lead reply: UnsafeRawBufferPointer) {
    flow.hasReplies = true
    flow.batch?.receiveLead(reply)
  }

  /// Handles the reply to the last call.
  mutating func handle(_ reply: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    flow.nowMilliseconds = nowMilliseconds
    if flow.isStale { return restart() }
    flow.hasReplies = true
    flow.batch?.receive(reply)
    return proceed()
  }

  /// Handles an error reply to the last call.
  mutating func handle(error word: ErrorWord?) -> SessionStep? {
    if word != .noMaster, flow.batch?.isOptional == true {
      return handle(.null, nowMilliseconds: flow.nowMilliseconds)
    }
    let isDoubtful =
      flow.hasWrites && flow.restarts > 0 && word?.wasExecuted ?? .no == .no
      || word == .noMaster && flow.batch?.isHalfWritten == true
    return interrupted(by: word) ?? (isDoubtful ? .interrupted : nil)
  }

  mutating func begin(nowMilliseconds: Int64) -> SessionStep {
    flow.nowMilliseconds = nowMilliseconds
    return begin()
  }
}

// The default implementation of `SessionWork`.
extension Procedure {
  mutating func expect(_ hints: SessionHints) {
    flow.epochs.global = hints.globalEpoch
    if let target { flow.epochs.user = hints[target.stored]?.user }
  }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep {
    begin(nowMilliseconds: nowMilliseconds)
  }

  mutating func receivedLead(_ reply: UnsafeRawBufferPointer) { handle(lead: reply) }

  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    handle(answer, nowMilliseconds: nowMilliseconds)
  }

  mutating func failed(_ word: ErrorWord?) -> SessionStep? { handle(error: word) }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? { flow.outcome.map { .reply($0) } }

  mutating func confirmed(_ isConfirmed: Bool) -> SessionStep {
    resume(with: [.boolean(isConfirmed)])
  }

  mutating func resumed(nowMilliseconds: Int64) -> SessionStep {
    flow.nowMilliseconds = nowMilliseconds
    return flow.isStale ? restart() : resume(with: [])
  }

  mutating func masterChanged() { flow.masterChanged() }

  var isOutdated: Bool { flow.isStale }

  var learned: SessionHint? { flow.epochs.hint }
}

/// Distinct index entries, in insertion order.
struct RevokedMembers: Sendable {
  private(set) var all: [[UInt8]] = []
  private var known: Set<[UInt8]> = []
  private var user: [UInt8] = []

  func revocations(_ context: @autoclosure () -> SessionContext) -> [PendingRevocation] {
    guard !all.isEmpty else { return [] }
    var revocation = PendingRevocation(members: all, hasPlainIDs: context().storesPlainIDs)
    revocation.user = user
    return [revocation]
  }

  mutating func add(_ member: [UInt8], of user: [UInt8]) {
    self.user = user
    if known.insert(member).inserted { all.append(member) }
  }

  var handles: [RESPValue] { all.map { .text(IndexMember.handle(of: $0)) } }
}

/// A command that only sends calls and translates their replies.
struct SimpleQuery: Procedure {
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
