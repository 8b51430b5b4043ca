// SPDX-License-Identifier: Apache-2.0

/// A client's state on its dedicated connection, and what remains of it if the connection is lost.
///
/// Each event is a method, and each state lists its transitions.
struct Pinned {
  enum Transaction: Equatable {
    /// Becomes `open` on `MULTI`, and `postponed` if a held transaction restarts.
    case none
    /// Commands are being queued. Becomes `ending` on `EXEC` or `DISCARD`, and `postponed` or
    /// `failed` if the connection is lost.
    ///
    /// `isPoisoned` means that a command was rejected, so `EXEC` must not run the others.
    case open(isPoisoned: Bool, isWriting: Bool)
    /// `EXEC` or `DISCARD` was sent. Becomes `none` on its reply, and `none` or `postponed` if the
    /// connection is lost.
    case ending(isPoisoned: Bool, isWriting: Bool)
    /// Redis temporarily rejected a command, or the connection was lost. Becomes `open` on
    /// another connection, or `failed` if there is none.
    case postponed
    /// The transaction was lost and cannot restart. Becomes `none` on `EXEC`, which reports
    /// the failure, or on `DISCARD`.
    case failed(isWatchBroken: Bool)
  }

  enum Watch: Equatable {
    /// Becomes `since` on `WATCH`.
    case none
    /// The position of the last `WATCH`. Becomes `none` on `UNWATCH` or at the end of a
    /// transaction, and `broken` if the connection is lost.
    case since(UInt64)
    /// The connection was lost, so the next transaction treats the keys as changed. Becomes `none`
    /// with that transaction or on `UNWATCH`.
    case broken
  }

  /// What the connection carries in addition to replies.
  enum Stream: Equatable {
    /// Becomes `messages` or `monitor`.
    case none
    /// Becomes `none` once nothing is subscribed, or `monitor`.
    case messages
    /// Lasts until the connection ends.
    case monitor
  }

  /// A blocking command, which is alone on its connection.
  struct Blocking: Equatable {
    /// When it times out; `Int64.max` means never.
    let untilMilliseconds: Int64
    /// Whether it consumes the data that it waits for.
    let isWrite: Bool
    var isUnblocking = false
  }

  private(set) var link: LinkID? { didSet { updateIsPlain() } }
  private(set) var transaction = Transaction.none { didSet { updateIsPlain() } }
  /// Whether commands can go straight to a shared link. Stored, because every command asks.
  private(set) var isPlain = true
  @Rare private var storedRejected: RejectedState?
  var rejected: RejectedState {
    get { storedRejected ?? RejectedState() }
    set {
      storedRejected = newValue.isEmpty ? nil : newValue
      updateIsPlain()
    }
  }
  /// What the reply to the last transaction carries. Tracked only if its wait can expire.
  var transactionContent = TransactionContent()
  private(set) var queuedCommands: QueuedCommands?
  /// The position of its transaction's first command.
  private var firstPosition: UInt64 = 0
  /// How many times commands were requeued since the connection's last reply.
  private(set) var tries = 0
  private(set) var watch = Watch.none
  /// The budget of the connection that it has or waits for.
  var budget = DedicatedBudget.short
  var isTracking = false
  private(set) var stream = Stream.none
  private(set) var blocking: Blocking?
  /// The position and timeout of a blocking command that was requeued.
  @Rare private var blockedAgain: (position: UInt64, untilMilliseconds: Int64)?
  var subscriptions = Subscriptions()
  /// The deadline for moving the subscriptions to a new connection, if theirs was lost.
  @Rare var moveDeadlineMilliseconds: Int64?
  /// Redis' transient error from the last attempt to prepare a connection.
  @Rare var setupRefusal: String?

  /// Whether the client has a dedicated connection, or has lost one in a transaction.
  var isInUse: Bool { link != nil || transaction != .none }

  /// Whether the connection can be released once all replies have arrived.
  var isOver: Bool { transaction == .none && !hasState }

  /// Whether the connection has lasting state other than a transaction.
  var hasState: Bool { isTracking || stream != .none || isWatching }

  var isWatching: Bool {
    if case .since = watch { true } else { false }
  }

  /// Whether keys are watched, or a transaction is not over.
  var isMidway: Bool { isWatching || transaction != .none }

  /// Whether the client has no connection state at all, not even a lost or rejected one.
  var isUntouched: Bool { !isInUse && !hasState && watch == .none && rejected.isEmpty }

  private mutating func updateIsPlain() { isPlain = !isInUse && rejected.isEmpty }

  // MARK: The connection

  mutating func attached(to link: LinkID) { self.link = link }

  /// The connection was released or lost. The other methods update the remaining state.
  mutating func detached() {
    link = nil
    blocking = nil
  }

  mutating func answered() { tries = 0 }

  // MARK: Transactions

  /// - Parameter position: The position of the transaction's first command.
  mutating func began(at position: UInt64) {
    let attempt = transaction == .postponed ? queuedCommands?.attempt : nil
    transaction = .open(isPoisoned: false, isWriting: false)
    transactionContent = TransactionContent()
    queuedCommands = QueuedCommands()
    queuedCommands?.attempt = attempt
    firstPosition = position
  }

  /// Whether the command at this position is part of a transaction. A pipeline can send `MULTI`
  /// before earlier commands are answered.
  func isQueued(at position: UInt64) -> Bool { transaction != .none && position >= firstPosition }

  /// Whether the transaction can restart if Redis rejects the command at this position.
  func mayPostpone(at position: UInt64) -> Bool {
    (isOpen || isEnding) && !isPoisoned && !isTracking && stream == .none && isQueued(at: position)
      && queuedCommands?.hasAll(before: position) == true
  }

  /// Redis cannot restart a transaction and keep its watch, so the keys count as changed. The
  /// transaction still waits for Redis to accept it, or the app would retry in a busy loop.
  mutating func postponed(from position: UInt64, at now: Int64) {
    transaction = .postponed
    queuedCommands?.removeAll(from: position)
    if isWatching { rejected.watch = RejectedState.Failure(cause: .noMaster, milliseconds: now) }
    watch = .none
  }

  /// The transaction restarts because its connection was lost.
  mutating func restarted(from position: UInt64, at now: Int64) {
    postponed(from: position, at: now)
    tries += 1
  }

  /// `EXEC` was answered. Returns the transaction if it could be restarted.
  mutating func executed(at position: UInt64) -> QueuedCommands? {
    defer { ended() }
    queuedCommands?.wasWatched = isWatching
    return mayPostpone(at: position) ? queuedCommands : nil
  }

  /// An executed transaction restarts because its master was replaced.
  mutating func restore(_ commands: QueuedCommands, at now: Int64) {
    (transaction, queuedCommands) = (.postponed, commands)
    if commands.wasWatched {
      rejected.watch = RejectedState.Failure(cause: .noMaster, milliseconds: now)
    }
  }

  /// Holdfast rejected a command between `MULTI` and `EXEC`, so `EXEC` answers `EXECABORT`.
  mutating func rejectedInTransaction() {
    switch transaction {
    case .open: refusedOne()
    case .postponed, .failed: transaction = .failed(isWatchBroken: false)
    case .none, .ending: break
    }
  }

  mutating func queued(isWrite: Bool) {
    guard isWrite, case .open(let isPoisoned, _) = transaction else { return }
    transaction = .open(isPoisoned: isPoisoned, isWriting: true)
  }

  /// As in Redis, a transaction with a rejected command executes nothing.
  mutating func refusedOne() {
    guard case .open(_, let isWriting) = transaction else { return }
    transaction = .open(isPoisoned: true, isWriting: isWriting)
  }

  /// `EXEC` or `DISCARD` was sent, possibly without `MULTI`, since a malformed `EXEC` ends a watch.
  mutating func sentEnd() {
    guard case .open(let isPoisoned, let isWriting) = transaction else {
      transaction = .ending(isPoisoned: false, isWriting: false)
      return
    }
    transaction = .ending(isPoisoned: isPoisoned, isWriting: isWriting)
  }

  /// The transaction has ended, which also unwatches all keys.
  mutating func ended() {
    transaction = .none
    watch = .none
    queuedCommands = nil
    tries = 0
    rejected.multi = nil
    rejected.watch = nil
  }

  /// `MULTI` was refused, or is requeued.
  mutating func notBegun() { transaction = .none }

  /// The whole transaction was requeued.
  mutating func requeued() {
    transaction = .none
    tries += 1
  }

  /// `MULTI` after the watched keys were lost. They may have changed, so `EXEC` reports that they
  /// did.
  mutating func beganBroken() {
    watch = .none
    transaction = .failed(isWatchBroken: true)
  }

  var isWriting: Bool {
    switch transaction {
    case .open(_, let isWriting), .ending(_, let isWriting): isWriting
    case .none, .postponed, .failed: false
    }
  }

  var isPoisoned: Bool {
    switch transaction {
    case .open(let isPoisoned, _), .ending(let isPoisoned, _): isPoisoned
    case .none, .postponed, .failed: false
    }
  }

  var isOpen: Bool {
    switch transaction {
    case .open: true
    case .none, .ending, .postponed, .failed: false
    }
  }

  var isEnding: Bool {
    switch transaction {
    case .ending: true
    case .none, .open, .postponed, .failed: false
    }
  }

  // MARK: Watched keys

  mutating func watched(at position: UInt64) {
    if watch != .broken { watch = .since(position) }
  }

  /// `UNWATCH` succeeded. A later `WATCH` may already be in flight.
  mutating func unwatched(at position: UInt64) {
    guard case .since(let last) = watch, position <= last else {
      watch = .none
      return
    }
  }

  // MARK: Subscriptions and MONITOR

  mutating func subscribed() { if stream == .none { stream = .messages } }
  mutating func monitors() { stream = .monitor }

  /// All confirmations have arrived, and nothing is subscribed.
  mutating func unsubscribedAll() { if stream == .messages { stream = .none } }

  // MARK: Blocking commands

  mutating func blocks(_ blocking: Blocking) { self.blocking = blocking }
  mutating func unblocks(_ isUnblocking: Bool) { blocking?.isUnblocking = isUnblocking }
  mutating func unblocked() { blocking = nil }

  /// The blocking command was requeued at this position.
  mutating func blocksAgain(at position: UInt64, untilMilliseconds: Int64) {
    blockedAgain = (position, untilMilliseconds)
    // It may wait through any number of failovers.
    tries = 0
  }

  /// Shifts the requeued blocking command, because `CLIENT KILL` has taken its position.
  mutating func moved(by count: UInt64) { blockedAgain?.position += count }

  /// Returns the timeout of the command at this position, if it is a requeued blocking command.
  func untilMilliseconds(at position: UInt64) -> Int64? {
    blockedAgain.flatMap { $0.position == position ? $0.untilMilliseconds : nil }
  }

  mutating func forgetBlockedAgain() { blockedAgain = nil }
}

// MARK: A lost connection

extension Pinned {
  struct Unanswered {
    let name: String?
    let kind: EntryKind
    let verdict: Verdict
    /// Whether the command can be requeued if all later ones are: none of them was sent elsewhere,
    /// and the lost connection can be killed.
    let isFreeToRepeat: Bool
  }

  /// The reply that the client gets.
  enum Outcome: Equatable {
    case queued
    case ok
    /// `EXEC`: nothing was executed.
    case aborted
    /// No reply yet, because the command is requeued.
    case again
    case uncertain
  }

  /// Decides the replies to the unanswered commands of a lost connection. A transaction or watch
  /// that they begin is lost; one that they end has ended.
  mutating func lost(_ commands: [Unanswered]) -> [Outcome] {
    switch transaction {
    case .none: if isWatching { watch = .broken }
    case .open:
      transaction = .failed(isWatchBroken: isWatching || rejected.watch != nil)
      watch = .none
    case .ending, .postponed, .failed: if isWatching { watch = .none }
    }
    let begin = commands.lastIndex { $0.kind == .transactionBegin } ?? -1
    var outcomes = commands.enumerated().map { index, command -> Outcome in
      // The command was queued, or was about to be. `EXEC` reports the failure.
      if command.kind == .client, transaction != .none, index > begin { return .queued }
      if command.kind == .unwatch, watch == .broken { watch = .none }
      // It was sent behind that `UNWATCH`.
      if command.name == "WATCH", transaction == .none { watch = .broken }
      if command.kind == .unwatch || ["MULTI", "WATCH", "DISCARD"].contains(command.name) {
        return .ok
      }
      guard command.verdict == .resend else { return .uncertain }
      return command.kind == .transactionEnd ? .aborted : .again
    }
    // Only the client's last commands can be requeued without changing their order.
    var isFree = true
    for index in outcomes.indices.reversed() {
      isFree = isFree && outcomes[index] == .again && commands[index].isFreeToRepeat
      if outcomes[index] == .again, !isFree { outcomes[index] = .uncertain }
    }
    if isEnding { transaction = .none }
    tries = outcomes.last == .again ? tries + 1 : 0
    return outcomes
  }
}
