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
  fileprivate(set) var deadlineMilliseconds: Int64
  /// Whether it waits for Redis to stop rejecting it, and not just for a connection or a script.
  let isPaused: Bool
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
///
/// Thousands of clients can wait at a time, so what runs for each reply looks at only one client.
struct DeferredQueue {
  /// An emptied list stays until the next ``take(where:)``, so that `clients` has no duplicates.
  private var lists: [ClientID: [DeferredCommand]] = [:]
  /// The keys of `lists`, in arrival order.
  private var clients: [ClientID] = []
  /// The client whose script waits for each probe.
  private var probes: [UInt64: ClientID] = [:]
  private(set) var count = 0
  /// Whether a command became due during the current batch of replies.
  var hasDueCommand = false
  /// How many commands were examined for removal, so that tests can check the cost of retries.
  private(set) var examinedCount = 0

  var isEmpty: Bool { count == 0 }

  var commands: some Sequence<DeferredCommand> {
    clients.lazy.flatMap { [lists] in lists[$0] ?? [] }
  }

  func commands(of client: ClientID) -> [DeferredCommand] { lists[client] ?? [] }

  /// - Parameter isLast: Whether it follows all queued commands of the same client.
  mutating func add(_ command: DeferredCommand, isLast: Bool) {
    let client = command.due.client
    if lists[client] == nil { clients.append(client) }
    // A returning command goes before its client's later commands.
    let later = isLast ? nil : lists[client]?.firstIndex { $0.due.position > command.due.position }
    let index = later ?? lists[client]?.count ?? 0
    lists[client, default: []].insert(command, at: index)
    if let error = command.unconfirmed { probes[error.probeNumber] = client }
    count += 1
  }

  mutating func take(where isOver: (DeferredCommand) -> Bool) -> [DeferredCommand] {
    guard !clients.isEmpty else { return [] }
    var taken: [DeferredCommand] = []
    var remaining: [ClientID] = []
    for client in clients {
      taken += take(of: client, where: isOver)
      if commands(of: client).isEmpty { lists[client] = nil } else { remaining.append(client) }
    }
    clients = remaining
    if isEmpty { (lists, probes) = ([:], [:]) }
    return taken
  }

  mutating func take(of client: ClientID, where isOver: (DeferredCommand) -> Bool)
    -> [DeferredCommand]
  {
    var taken: [DeferredCommand] = []
    var kept: [DeferredCommand] = []
    for command in commands(of: client) {
      if isOver(command) { taken.append(command) } else { kept.append(command) }
    }
    examinedCount &+= taken.count + kept.count
    guard !taken.isEmpty else { return [] }
    lists[client] = kept
    count -= taken.count
    for command in taken {
      if let error = command.unconfirmed { probes[error.probeNumber] = nil }
    }
    return taken
  }

  func script(awaiting probeNumber: UInt64) -> DeferredCommand? {
    guard let client = probes[probeNumber] else { return nil }
    return commands(of: client).first { $0.unconfirmed?.probeNumber == probeNumber }
  }

  mutating func confirm(_ probeNumber: UInt64) {
    guard let client = probes.removeValue(forKey: probeNumber),
      let index = lists[client]?.firstIndex(where: { $0.unconfirmed?.probeNumber == probeNumber })
    else { return }
    lists[client]?[index].unconfirmed = nil
  }

  func firstPosition(of client: ClientID) -> UInt64? { lists[client]?.first?.due.position }

  mutating func extendDeadlines(by length: Milliseconds) {
    for client in clients {
      for index in commands(of: client).indices {
        lists[client]?[index].deadlineMilliseconds += length.count
      }
    }
  }

  mutating func retryLocks(_ retryMilliseconds: (DeferredCommand) -> Int64) {
    for client in clients {
      for (index, command) in commands(of: client).enumerated()
      where command.due.kind == .driverLock {
        lists[client]?[index].retryMilliseconds = retryMilliseconds(command)
      }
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
  /// Commands before this position may have run on a dedicated link that was lost, so they are
  /// never reported as not executed. They are parsed again and may get new positions, which is why
  /// this is a bound and not part of `uncertainAttempts`.
  private(set) var mayHaveRunBefore: UInt64 = 0
  /// The position after the last call of a script that was unknown when the call was sent. Such a
  /// call keeps its `NOSCRIPT` even if another client has run the script since.
  var unknownScriptsEnd: UInt64 = 0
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

  mutating func noteDedicatedAttempts(before position: UInt64) {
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
