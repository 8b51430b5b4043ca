// SPDX-License-Identifier: Apache-2.0

/// A command that waits to be retried.
struct DeferredCommand {
  let due: DueReply
  let bytes: [UInt8]
  let facts: Unanswered
  /// What Redis replied instead of executing the command.
  let refusal: [UInt8]?
  /// Whether it was sent and its connection was lost before the reply.
  let isReplyLost: Bool
  /// Whether it may have been executed. If so, it is `UNCERTAIN` unless its old connection is
  /// killed.
  let isUnknown: Bool
  let deadlineMilliseconds: Int64
  fileprivate(set) var retryMilliseconds: Int64
  /// Set for a script that was answered with a rejection.
  fileprivate(set) var probe: ScriptProbe?
  /// Set until the probe is answered. The script is not retried meanwhile.
  fileprivate(set) var unconfirmed: UnconfirmedError?
}

/// A script's error that looks like a rejection, but may be the script's own.
struct UnconfirmedError {
  let reply: [UInt8]
  /// The link's ``InFlightQueue/answeredCount`` when the probe's reply is the next one.
  let probeNumber: UInt64
}

/// One link's commands that wait for a retry, in order for each client.
struct DeferredQueue {
  private(set) var commands: [DeferredCommand] = []

  var isEmpty: Bool { commands.isEmpty }
  var count: Int { commands.count }

  /// - Parameter isLast: Whether it follows all queued commands of the same client.
  mutating func add(_ command: DeferredCommand, isLast: Bool) {
    guard !isLast else { return commands.append(command) }
    // A returning command goes before its client's later commands.
    let later = commands.firstIndex {
      $0.due.client == command.due.client && $0.due.position > command.due.position
    }
    commands.insert(command, at: later ?? commands.endIndex)
  }

  mutating func take(where isOver: (DeferredCommand) -> Bool) -> [DeferredCommand] {
    guard !commands.isEmpty else { return [] }
    var taken: [DeferredCommand] = []
    var kept: [DeferredCommand] = []
    for command in commands {
      if isOver(command) { taken.append(command) } else { kept.append(command) }
    }
    if !taken.isEmpty { commands = kept }
    return taken
  }

  func script(awaiting probeNumber: UInt64) -> DeferredCommand? {
    commands.first { $0.unconfirmed?.probeNumber == probeNumber }
  }

  mutating func confirm(_ probeNumber: UInt64) {
    for index in commands.indices where commands[index].unconfirmed?.probeNumber == probeNumber {
      commands[index].unconfirmed = nil
    }
  }

  func firstPosition(of client: ClientID) -> UInt64? {
    commands.lazy.filter { $0.due.client == client }.map(\.due.position).min()
  }

  mutating func retryLocks(_ retryMilliseconds: (DeferredCommand) -> Int64) {
    for index in commands.indices where commands[index].due.kind == .driverLock {
      commands[index].retryMilliseconds = retryMilliseconds(commands[index])
    }
  }
}

/// A summary of one client's deferred commands and earlier attempts, across all links.
struct DeferredSummary {
  private(set) var count = 0
  /// The last command's position, and when it may be sent.
  private(set) var last: (position: UInt64, retryMilliseconds: Int64) = (0, 0)
  /// No waiting command has a lower position than this.
  private(set) var firstPosition: UInt64 = 0
  /// A superset of the keys that the deferred commands may touch.
  var keys: KeyHashes { details?.keys ?? .none }
  /// Commands before this position may have run on a leased connection that was lost, so they are
  /// never reported as not executed. They are parsed again and may get new positions, which is why
  /// this is a bound and not part of `uncertainAttempts`.
  private(set) var mayHaveRunBefore: UInt64 = 0
  /// Allocated on first use, because most clients never have a deferred command.
  private var details: Details?

  private final class Details {
    var keys = KeyHashes.none
    /// Positions of retried writes whose first attempt may have been executed.
    var uncertainAttempts: Set<UInt64> = []
    /// Keys of the writes that were answered `UNCERTAIN`, and the position after the last of them.
    var abandoned: (keys: KeyHashes, end: UInt64) = (.none, 0)
  }

  private mutating func allocatedDetails() -> Details {
    let allocated = details ?? Details()
    details = allocated
    return allocated
  }

  /// - Parameter answered: How many of the client's commands have their reply.
  mutating func noteUncertainAttempt(at position: UInt64, answered: UInt64) {
    let details = allocatedDetails()
    if count == 0 {
      details.uncertainAttempts = details.uncertainAttempts.filter { $0 >= answered }
    }
    details.uncertainAttempts.insert(position)
  }

  mutating func noteLeasedAttempts(before position: UInt64) {
    mayHaveRunBefore = max(mayHaveRunBefore, position)
  }

  /// One of the daemon's commands has taken `position`, which shifts the client's later commands.
  mutating func insertedCommand(at position: UInt64) {
    if mayHaveRunBefore > position { mayHaveRunBefore += 1 }
  }

  /// Whether any of the client's recent writes may have been executed on a lost connection.
  var hasUncertainAttempts: Bool {
    mayHaveRunBefore > 0 || details?.uncertainAttempts.isEmpty == false
  }

  func hasUncertainAttempt(at position: UInt64) -> Bool {
    details?.uncertainAttempts.contains(position) ?? false
  }

  /// The steps of a session command share one position, and each starts without an attempt.
  mutating func forgetAttempts(at position: UInt64) { details?.uncertainAttempts.remove(position) }

  mutating func noteAbandoned(_ keys: KeyHashes, at position: UInt64, answered: UInt64) {
    let details = allocatedDetails()
    if details.abandoned.end <= answered { details.abandoned.keys = .none }
    details.abandoned.keys.formUnion(keys)
    details.abandoned.end = max(details.abandoned.end, position + 1)
  }

  /// Returns the keys that writes after `position` may have changed without being retried.
  func abandonedKeys(after position: UInt64) -> KeyHashes {
    guard let abandoned = details?.abandoned, abandoned.end > position else { return .none }
    return abandoned.keys
  }

  /// When the next command may be sent: not before the earlier ones.
  func retry(_ milliseconds: Int64) -> Int64 {
    count == 0 ? milliseconds : max(milliseconds, last.retryMilliseconds)
  }

  /// Counts a command; returns whether it is the last one by position.
  mutating func add(_ command: DeferredCommand) -> Bool {
    let position = command.due.position
    let isLast = count == 0 || position > last.position
    if isLast { last = (position, command.retryMilliseconds) }
    if count == 0 { forgetKeys() }
    note(command.facts.keys)
    firstPosition = count == 0 ? position : min(firstPosition, position)
    count += 1
    return isLast
  }

  mutating func removeOne() {
    precondition(count > 0, "a client has as many commands put off as were noted")
    count -= 1
  }

  /// Updates ``firstPosition`` after the first commands have left the queue.
  mutating func firstIs(_ position: UInt64) { firstPosition = position }

  /// Forgets the keys; the caller notes those of the commands that still wait.
  mutating func forgetKeys() { details?.keys = .none }
  mutating func note(_ keys: KeyHashes) { allocatedDetails().keys.formUnion(keys) }
}
