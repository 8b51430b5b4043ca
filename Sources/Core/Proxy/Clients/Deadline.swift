// SPDX-License-Identifier: Apache-2.0

/// When a client's first delayed command times out. The commands behind it share this deadline.
/// Only the methods in this file change it.
struct Deadline {
  /// The position of that command, or after its timeout, of the last one that was sent with it.
  fileprivate(set) var position: UInt64 = 0
  /// 0 if no deadline is set.
  fileprivate(set) var milliseconds: Int64 = 0
  fileprivate var isExtended = false

  /// Continues the deadline that a client had in the old process.
  mutating func restore(milliseconds: Int64) { self = Deadline(milliseconds: milliseconds) }
}

extension WorkerContext {
  /// Whether a client's next command must fail instead of waiting for a connection or a script.
  func hasTimedOut(_ client: Client) -> Bool {
    client.isFailingFast && !client.upstream.hasGrace(after: client.deadline.milliseconds)
  }

  /// Whether there is time left to retry a command.
  ///
  /// - Parameter isRejected: Whether it would wait for Redis to stop rejecting it.
  func mayRetry(_ client: Client, _ position: UInt64, isRejected: Bool) -> Bool {
    now < (isRejected ? masterDeadline(of: client, position) : deadline(of: client, position))
  }

  /// Returns when a command fails: at its ``masterDeadline(of:_:sentMicroseconds:)``, or later
  /// while the master is healthy.
  func deadline(of client: Client, _ position: UInt64) -> Int64 {
    client.upstream.addingGrace(to: masterDeadline(of: client, position))
  }

  /// Returns when a command stops waiting for a master, which spans all its waits and retries. A
  /// client's later commands share this deadline, but the daemon's own commands are independent.
  ///
  /// - Parameter sentMicroseconds: When the command was sent, or 0. If the master went silent, the
  ///   wait began long before the connection was abandoned.
  func masterDeadline(of client: Client, _ position: UInt64, sentMicroseconds: Int64 = 0) -> Int64 {
    // A run keeps its own copy, because the shared deadline changes once its first command is
    // answered.
    let run = client.sessionRuns[position]
    if let deadline = run?.deadlineMilliseconds { return deadline }
    if client.isInternal && client.origin != .commandLane
      || client.order.answered > client.deadline.position
      || client.deadline.milliseconds == 0
    {
      let wait = configuration.waitMilliseconds
      let silence =
        sentMicroseconds > 0 ? max(0, meter.nowMicroseconds - sentMicroseconds) / 1000 : 0
      let remaining = max(wait - silence, min(wait, Self.lastChanceMilliseconds))
      client.deadline = Deadline(position: position, milliseconds: now + remaining)
    }
    run?.deadlineMilliseconds = client.deadline.milliseconds
    return client.deadline.milliseconds
  }

  /// The milliseconds since a command began to wait; nil unless it started the client's deadline.
  func timeWaited(by client: Client, _ position: UInt64) -> Int64? {
    let deadline = client.deadline
    guard deadline.milliseconds != 0, deadline.position == position, !deadline.isExtended else {
      return nil
    }
    return now - (deadline.milliseconds - configuration.waitMilliseconds)
  }

  /// An available new master is still tried, however long the old one was silent.
  private static let lastChanceMilliseconds: Int64 = 1000

  /// The deadline for undoing a session command's writes, after its own deadline may have passed.
  var undoDeadline: Int64 { now + min(configuration.waitMilliseconds, Self.lastChanceMilliseconds) }

  /// Gives a client's next delayed command a new deadline, because time that the client chose to
  /// spend, as in a blocking command, is not a wait for the master.
  func restartDeadline(of client: Client) { client.deadline.milliseconds = 0 }

  func extendDeadlines(of client: Client, by length: Milliseconds) {
    if client.deadline.milliseconds != 0 { client.deadline.milliseconds += length.count }
    for run in client.sessionRuns.all { run.deadlineMilliseconds? += length.count }
  }

  /// Makes a client's waits time out now.
  func expireDeadlines(of client: Client) {
    client.deadline.milliseconds = min(client.deadline.milliseconds, now)
    for run in client.sessionRuns.all { run.deadlineMilliseconds = now }
  }

  /// Applies a deadline that has passed to the client's commands in flight, which would otherwise
  /// each wait again. It does so once, so that a busy pipeline cannot pass it on forever.
  func deadlinePassed(_ milliseconds: Int64, of client: Client) {
    guard client.deadline.milliseconds == milliseconds, !client.deadline.isExtended,
      client.order.issued > client.deadline.position
    else { return }
    client.deadline.position = client.order.issued - 1
    client.deadline.isExtended = true
  }
}
