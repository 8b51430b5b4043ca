// SPDX-License-Identifier: Apache-2.0
import DequeModule
import RESP
import Sessions

/// `SESSION.KILL` and `SESSION.LOGOUTALL` commands that used a half-open slot.
///
/// ``RevocationRetries`` repeats only what a command has found. These commands may have missed
/// keys, so they run again from the start once a repair has made those keys visible.
struct PostponedRevocations {
  /// A class, because every session command passes an optional one through its hot path.
  final class Command {
    let frame: [UInt8]
    /// The entry that preserves the command across a restart.
    let record: PendingRevocation
    /// The old process left it, so it may run before this one has detected the half-open slots.
    fileprivate(set) var isRestored = false
    /// The ``repairCount`` when it last began.
    fileprivate var repairCount: UInt64
    fileprivate var failureCount = 0
    fileprivate var pauseMilliseconds = pauseMillisecondsMin
    fileprivate var dueMilliseconds = Int64.min

    fileprivate init(_ arguments: [[UInt8]], record: PendingRevocation, repairCount: UInt64) {
      var frame: [UInt8] = []
      frame.writeCommand(arguments)
      self.frame = frame
      self.record = record
      self.repairCount = repairCount
    }
  }

  /// Beyond these limits, the oldest commands are dropped.
  private static let countMax = 10_000
  private static let bytesMax = 4 << 20
  private static let failuresMax = 60
  private static let pauseMillisecondsMin: Int64 = 5_000
  private static let pauseMillisecondsMax: Int64 = 60_000

  private var awaitingRepair: Deque<Command> = []
  private var scheduled: Deque<Command> = []
  private var byteCount = 0
  /// How many times a slot has ceased to be half open.
  private var repairCount: UInt64 = 0
  private var dropped: [PendingRevocation] = []

  /// Whether any command no longer waits for a repair.
  var hasWork: Bool { !scheduled.isEmpty }

  /// - Parameter request: A command that has been parsed successfully.
  func command(_ kind: SessionCommand.Kind, _ request: SessionRequest) -> Command {
    let arguments = request.arguments
    let user = request.namespace.stored(user: Array(arguments[1]))
    var record = PendingRevocation(members: [])
    record.postponed =
      kind == .kill ? .kill(user: user, handle: Array(arguments[2])) : .logoutAll(user: user)
    return Command(request.copied, record: record, repairCount: repairCount)
  }

  /// Schedules a command that the old process saved. Its slot may have been repaired since.
  mutating func restore(_ record: PendingRevocation) {
    guard let postponed = record.postponed else { return }
    let arguments: [[UInt8]] =
      switch postponed {
      case .kill(let user, let handle): SessionRequest.rebuild(.kill, storedUser: user, [handle])
      case .logoutAll(let user): SessionRequest.rebuild(.logoutAll, storedUser: user, [])
      }
    let command = Command(arguments, record: record, repairCount: repairCount)
    command.isRestored = true
    insert(command, isScheduled: true)
  }

  mutating func slotRepaired() {
    repairCount += 1
    for command in scheduled { command.dueMilliseconds = .min }
    scheduled += awaitingRepair
    awaitingRepair = []
  }

  /// Keeps a command until the first repair after it began.
  mutating func add(_ command: Command) {
    command.isRestored = false
    insert(command, isScheduled: command.repairCount != repairCount)
  }

  /// Schedules another attempt, as after a timeout during the repair.
  ///
  /// - Parameter countsAsFailure: The attempt revoked sessions. Each further one would also revoke
  ///   the user's new sessions, so their number is limited.
  mutating func retry(_ command: Command, countsAsFailure: Bool, at now: Int64) {
    guard command.failureCount < Self.failuresMax else { return drop(command) }
    command.isRestored = false
    if countsAsFailure { command.failureCount += 1 }
    command.dueMilliseconds = now + command.pauseMilliseconds
    command.pauseMilliseconds = min(2 * command.pauseMilliseconds, Self.pauseMillisecondsMax)
    insert(command, isScheduled: true)
  }

  /// Ends a command that was taken and will not run again.
  mutating func drop(_ command: Command) { dropped.append(command.record) }

  /// Returns the records that the host no longer needs to save.
  mutating func takeDropped() -> [PendingRevocation] {
    defer { dropped = [] }
    return dropped
  }

  mutating func takeDue(at now: Int64) -> Command? {
    guard let index = scheduled.firstIndex(where: { $0.dueMilliseconds <= now }) else { return nil }
    let command = scheduled.remove(at: index)
    byteCount -= command.frame.count
    command.repairCount = repairCount
    return command
  }

  private mutating func insert(_ command: Command, isScheduled: Bool) {
    if isScheduled { scheduled.append(command) } else { awaitingRepair.append(command) }
    byteCount += command.frame.count
    while awaitingRepair.count + scheduled.count > Self.countMax || byteCount > Self.bytesMax,
      let oldest = scheduled.popFirst() ?? awaitingRepair.popFirst()
    {
      byteCount -= oldest.frame.count
      drop(oldest)
    }
  }
}
