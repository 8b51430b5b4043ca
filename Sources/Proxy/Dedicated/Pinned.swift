// SPDX-License-Identifier: Apache-2.0

/// What a client has begun on a connection of its own, and what is left of that when the connection
/// is lost.
///
/// A plain value: each event is a function, and each state says which states come next.
struct Pinned {
  /// `MULTI` to `EXEC`.
  enum Transaction: Equatable {
    /// → open by `MULTI`.
    case none
    /// Commands are queued. → ending by `EXEC` or `DISCARD`, failed where the connection is lost.
    ///
    /// Poisoned: a command was refused, so that `EXEC` must not run the others. Writing: a queued
    /// command writes.
    case open(isPoisoned: Bool, isWriting: Bool)
    /// `EXEC` or `DISCARD` was sent. → none by its reply, or where the connection is lost.
    case ending(isPoisoned: Bool, isWriting: Bool)
    /// Redis did not queue the first command now; nothing was executed. → open on another
    /// connection, failed where there is none.
    case postponed
    /// The transaction's connection is lost; nothing was executed. → none by `EXEC`, which says so,
    /// or `DISCARD`.
    case failed(isWatchBroken: Bool)
  }

  /// `WATCH`.
  enum Watch: Equatable {
    /// → since by `WATCH`.
    case none
    /// The last `WATCH` had this position. → none by `UNWATCH` or the end of a transaction, broken
    /// where the connection is lost.
    case since(UInt64)
    /// The watched keys are lost with the connection: the next transaction finds them changed. →
    /// none by that transaction or `UNWATCH`.
    case broken
  }

  /// What the connection carries besides replies.
  enum Stream: Equatable {
    /// → messages, monitor.
    case none
    /// → none once nothing is subscribed, monitor.
    case messages
    /// → none where the connection ends.
    case monitor
  }

  /// A command that may wait for data, alone on its connection.
  struct Blocking: Equatable {
    /// When its wait is over (`Int64.max`: never).
    let untilMilliseconds: Int64
    /// Whether it takes away what it waits for.
    let isWrite: Bool
    /// Whether Redis was asked to end the wait.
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
  /// The position of its transaction's first command.
  private var firstPosition: UInt64 = 0
  /// How often commands were taken again since the connection's last reply to one.
  private(set) var tries = 0
  private(set) var watch = Watch.none
  var isTracking = false
  private(set) var stream = Stream.none
  private(set) var blocking: Blocking?
  /// A command that waits for data and is taken again: its position, and when its wait is over.
  private var blockedAgain: (position: UInt64, untilMilliseconds: Int64)?
  var subscriptions = Subscriptions()
  /// How long the client waits for another connection for its subscriptions; nil: no connection was
  /// lost.
  var moveDeadlineMilliseconds: Int64?
  /// Redis' error when a connection could not be prepared for the client for the moment.
  @Rare var setupRefusal: String?

  /// Whether the client has a connection of its own, or has lost one in a transaction.
  var isInUse: Bool { link != nil || transaction != .none }

  /// Whether nothing keeps the connection, once all replies have come.
  var isOver: Bool { transaction == .none && !hasState }

  /// Whether the connection has state that stays between commands, transactions apart.
  var hasState: Bool { isTracking || stream != .none || isWatching }

  var isWatching: Bool {
    if case .since = watch { true } else { false }
  }

  /// Whether keys are watched, or a transaction is not over.
  var isMidway: Bool { isWatching || transaction != .none }

  /// Whether nothing is begun, and nothing is left of what was.
  var isUntouched: Bool { !isInUse && !hasState && watch == .none && rejected.isEmpty }

  private mutating func updateIsPlain() { isPlain = !isInUse && rejected.isEmpty }

  // MARK: The connection

  mutating func leased(_ link: LinkID) { self.link = link }

  /// The connection is given back, or lost. What becomes of the rest is for the functions below.
  mutating func unleased() {
    link = nil
    blocking = nil
  }

  /// A command on the connection is answered.
  mutating func answered() { tries = 0 }

  // MARK: Transactions

  /// - Parameter position: That of the transaction's first command.
  mutating func began(at position: UInt64) {
    transaction = .open(isPoisoned: false, isWriting: false)
    firstPosition = position
  }

  /// Whether the transaction can begin anew if Redis does not queue the command at a position now:
  /// no other command is queued, and no other state would be lost.
  func mayPostpone(at position: UInt64) -> Bool {
    (isOpen || isEnding) && !isPoisoned && !hasState && position == firstPosition
  }

  mutating func postponed() { transaction = .postponed }

  /// Holdfast rejected a command between `MULTI` and `EXEC`, so `EXEC` answers `EXECABORT`.
  mutating func rejectedInTransaction() {
    switch transaction {
    case .open: refusedOne()
    case .postponed, .failed: transaction = .failed(isWatchBroken: false)
    case .none, .ending: break
    }
  }

  /// A command was queued.
  mutating func queued(isWrite: Bool) {
    guard isWrite, case .open(let isPoisoned, _) = transaction else { return }
    transaction = .open(isPoisoned: isPoisoned, isWriting: true)
  }

  /// As Redis does: a transaction with a refused command executes nothing.
  mutating func refusedOne() {
    guard case .open(_, let isWriting) = transaction else { return }
    transaction = .open(isPoisoned: true, isWriting: isWriting)
  }

  /// `EXEC` or `DISCARD` was sent. Also without `MULTI`: a malformed `EXEC` ends what is watched.
  mutating func sentEnd() {
    guard case .open(let isPoisoned, let isWriting) = transaction else {
      transaction = .ending(isPoisoned: false, isWriting: false)
      return
    }
    transaction = .ending(isPoisoned: isPoisoned, isWriting: isWriting)
  }

  /// The transaction is over, and with it what was watched.
  mutating func ended() {
    transaction = .none
    watch = .none
    rejected.multi = nil
    rejected.watch = nil
  }

  /// `MULTI` was refused, or is taken again.
  mutating func notBegun() { transaction = .none }

  /// The whole transaction is taken again as if it had just come.
  mutating func takenAgain() {
    transaction = .none
    tries += 1
  }

  /// `MULTI` of a client whose watched keys went with their connection: nobody can tell whether
  /// they changed, so `EXEC` will say that they did.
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

  /// `UNWATCH` has a good reply. A later `WATCH` may be on its way.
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

  // MARK: Waiting for data

  mutating func blocks(_ blocking: Blocking) { self.blocking = blocking }
  mutating func unblocks(_ isUnblocking: Bool) { blocking?.isUnblocking = isUnblocking }
  mutating func unblocked() { blocking = nil }

  /// The command that waited for data is taken again, at this position.
  mutating func blocksAgain(at position: UInt64, untilMilliseconds: Int64) {
    blockedAgain = (position, untilMilliseconds)
    // It may wait through any number of failovers.
    tries = 0
  }

  /// The command that is taken again has a later position: `CLIENT KILL` has taken its old one.
  mutating func moved(by count: UInt64) { blockedAgain?.position += count }

  /// When the wait of the command at a position is over, if it waited before and took nothing.
  func untilMilliseconds(at position: UInt64) -> Int64? {
    blockedAgain.flatMap { $0.position == position ? $0.untilMilliseconds : nil }
  }

  mutating func forgetBlockedAgain() { blockedAgain = nil }
}

// MARK: A lost connection

extension Pinned {
  /// A command without a reply on a lost connection.
  struct Unanswered {
    /// The command's name in the table's spelling; nil: it is not known.
    let name: String?
    let kind: EntryKind
    let verdict: Verdict
    /// Whether the command may be taken again if all behind it are: its client has sent none of
    /// these elsewhere, and what the connection still holds will not be executed.
    let isFreeToRepeat: Bool
  }

  /// What its client is told.
  enum Outcome: Equatable {
    case queued
    case ok
    /// `EXEC`: nothing was executed.
    case aborted
    /// Nothing: the command is taken again.
    case again
    case uncertain
  }

  /// The connection is lost, and these commands have no reply. A transaction or watch that they
  /// begin is lost; one that they end has ended.
  mutating func lost(_ commands: [Unanswered]) -> [Outcome] {
    switch transaction {
    case .none: if isWatching { watch = .broken }
    case .open:
      transaction = .failed(isWatchBroken: isWatching)
      watch = .none
    case .ending, .postponed, .failed: if isWatching { watch = .none }
    }
    let begin = commands.lastIndex { $0.kind == .transactionBegin } ?? -1
    var outcomes = commands.enumerated().map { index, command -> Outcome in
      // The command was queued, or was about to be: `EXEC` will tell.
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
    // Only the client's last commands can be taken again without a change of their order.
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
