// SPDX-License-Identifier: Apache-2.0

/// A worker's counters since its start, and its current gauges.
package struct WorkerStatistics: Sendable, Equatable {
  /// Clients connected now.
  package var clients = 0
  /// Clients in a blocking command, such as `BLPOP`.
  package var blocked = 0
  /// Clients that wait for a master or a connection now.
  package var waiting = 0
  /// Commands without a reply now.
  package var inFlight = 0
  /// Bytes of commands without a reply, and of unfinished ones.
  package var inFlightBytes = 0
  /// Bytes of replies that clients have not read.
  package var unreadBytes = 0
  /// Links ready now, spare ones included.
  package var linksReady = 0
  /// Commands accepted for Redis.
  package var commands: UInt64 = 0
  /// Commands answered by the daemon itself.
  package var answeredHere: UInt64 = 0
  /// Clients that have connected.
  package var connections: UInt64 = 0
  /// Connections closed immediately by a limit or a rule.
  package var refusedConnections: UInt64 = 0
  /// Commands retried because their connection was lost before the reply.
  package var resent: UInt64 = 0
  /// Commands answered `UNCERTAIN`.
  package var uncertain: UInt64 = 0
  /// Commands answered `NOMASTER`.
  package var noMaster: UInt64 = 0
  /// Commands answered `OVERLOADED`.
  package var overloaded: UInt64 = 0
  /// Writes that replicas did not confirm in time. Most are answered `UNREPLICATED`.
  package var unreplicated: UInt64 = 0
  /// Connections of queue consumers that were closed because a reply was lost.
  package var closedBlocked: UInt64 = 0
  /// Stamped writes in doubt that were retried or kept.
  package var resolved: UInt64 = 0
  /// Stamped writes that stayed in doubt.
  package var unresolved: UInt64 = 0
  /// Commands and connections refused by access rules.
  package var denied: UInt64 = 0
  /// Commands refused for all clients (`commands.allow`).
  package var refusedCommands: UInt64 = 0
  /// Clients refused or cut off by limits.
  package var refusedClients: UInt64 = 0
  /// Uses of sessions from addresses that they are not bound to.
  package var bindingMismatches: UInt64 = 0
  /// Lock requests that were finally answered `LOCKBUSY`.
  package var busyLocks: UInt64 = 0
  /// Lock requests that were finally answered `NOMASTER`.
  package var locksWithoutMaster: UInt64 = 0
  package var incidents = IncidentCounts()
  /// Wrong passwords given.
  package var wrongPasswords: UInt64 = 0
  /// Longest wait of a request so far, in milliseconds.
  package var longestWaitMilliseconds: Int64 = 0
  /// All waits of requests.
  package var waits = WaitTimes()
  /// Lost connections to Redis.
  package var linkLosses = LinkLosses()

  /// Replies to the clients' commands, from Redis or from the daemon.
  var replies: UInt64 = 0
  /// Commands such as `HOLDFAST.STATUS`.
  var consoleCommands: UInt64 = 0
  /// Errors that apps received and could not have avoided.
  package internal(set) var failed: [FailureCause: UInt64] = [:]
  /// Empty unless `commands.countCrossSlot` has been on.
  package internal(set) var crossSlot: [CrossSlotUse: UInt64] = [:]
  /// The most dedicated connections that one worker has to one master.
  package internal(set) var dedicated: [DedicatedBudget: Int] = [:]
  package internal(set) var recent = RecentRequests()

  package var failedTotal: UInt64 { failed.values.reduce(0, +) }
  /// The apps' requests that were answered and did not fail.
  package var completed: UInt64 { replies - min(replies, consoleCommands + failedTotal) }

  /// The last server fault, if any.
  package var trouble: MasterTrouble?
  /// Why requests cannot be served although there is a verified master.
  package var connectionProblem: ConnectionProblem?
  /// The earliest deadline of a waiting request, in milliseconds of the monotonic clock.
  package var firstDeadlineMilliseconds: Int64?
  /// When the oldest unanswered request on a shared connection was sent, on the same clock.
  package var oldestSentMilliseconds: Int64?

  /// All zero.
  package init() {}

  /// Adds the statistics of another worker.
  package static func += (left: inout WorkerStatistics, right: WorkerStatistics) {
    left.clients += right.clients
    left.blocked += right.blocked
    left.waiting += right.waiting
    left.inFlight += right.inFlight
    left.inFlightBytes += right.inFlightBytes
    left.unreadBytes += right.unreadBytes
    left.linksReady += right.linksReady
    left.commands += right.commands
    left.answeredHere += right.answeredHere
    left.connections += right.connections
    left.refusedConnections += right.refusedConnections
    left.resent += right.resent
    left.uncertain += right.uncertain
    left.noMaster += right.noMaster
    left.overloaded += right.overloaded
    left.unreplicated += right.unreplicated
    left.resolved += right.resolved
    left.unresolved += right.unresolved
    left.closedBlocked += right.closedBlocked
    left.denied += right.denied
    left.refusedCommands += right.refusedCommands
    left.replies += right.replies
    left.consoleCommands += right.consoleCommands
    left.failed.merge(right.failed, uniquingKeysWith: +)
    left.crossSlot.merge(right.crossSlot, uniquingKeysWith: +)
    left.dedicated.merge(right.dedicated, uniquingKeysWith: max)
    left.recent += right.recent
    left.waits += right.waits
    left.linkLosses += right.linkLosses
    left.refusedClients += right.refusedClients
    left.bindingMismatches += right.bindingMismatches
    left.busyLocks += right.busyLocks
    left.locksWithoutMaster += right.locksWithoutMaster
    left.incidents += right.incidents
    left.wrongPasswords += right.wrongPasswords
    left.longestWaitMilliseconds = max(left.longestWaitMilliseconds, right.longestWaitMilliseconds)
    left.trouble = [left.trouble, right.trouble].compactMap { $0 }
      .max { $0.lastMilliseconds < $1.lastMilliseconds }
    left.connectionProblem = left.connectionProblem ?? right.connectionProblem
    left.firstDeadlineMilliseconds = earlier(
      left.firstDeadlineMilliseconds, right.firstDeadlineMilliseconds)
    left.oldestSentMilliseconds = earlier(
      left.oldestSentMilliseconds, right.oldestSentMilliseconds)
  }

  private static func earlier(_ one: Int64?, _ other: Int64?) -> Int64? {
    [one, other].compactMap { $0 }.min()
  }
}
