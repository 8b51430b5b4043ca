// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Sessions

/// `SESSION.KILL` and `SESSION.LOGOUTALL` commands that used a half-open slot.
///
/// ``PendingRevocations`` repeats only what a command has found. These commands may have missed
/// keys, so they run again from the start once a repair has made those keys visible.
struct PostponedRevocations {
  struct Command {
    let kind: SessionCommand.Kind
    let frame: [UInt8]
    /// The ``repairCount`` when it last began.
    fileprivate var repairCount: UInt64?
    fileprivate var failureCount = 0
    fileprivate var dueMilliseconds = Int64.min
  }

  /// Beyond these limits, the oldest commands are dropped.
  private static let countMax = 10_000
  private static let bytesMax = 4 << 20
  private static let failuresMax = 60
  private static let pauseMilliseconds: Int64 = 5_000

  private var commands: Deque<Command> = []
  private var byteCount = 0
  /// How many times a slot has ceased to be half open.
  private var repairCount: UInt64 = 0

  /// Whether any command no longer waits for a repair.
  var hasWork: Bool { commands.contains { $0.repairCount != repairCount } }

  func command(_ kind: SessionCommand.Kind, _ frame: UnsafeRawBufferPointer) -> Command {
    Command(kind: kind, frame: Array(frame), repairCount: repairCount)
  }

  mutating func slotRepaired() { repairCount += 1 }

  /// Keeps a command until the first repair after it began.
  mutating func add(_ command: Command) {
    commands.append(command)
    byteCount += command.frame.count
    while commands.count > Self.countMax || byteCount > Self.bytesMax {
      byteCount -= commands.removeFirst().frame.count
    }
  }

  /// Schedules another attempt after an error, such as a timeout during the repair.
  mutating func retry(_ failed: Command, at now: Int64) {
    guard failed.failureCount < Self.failuresMax else { return }
    var command = failed
    command.repairCount = nil
    command.failureCount += 1
    command.dueMilliseconds = now + Self.pauseMilliseconds
    add(command)
  }

  mutating func takeDue(at now: Int64) -> Command? {
    guard
      let index = commands.firstIndex(where: {
        $0.repairCount != repairCount && $0.dueMilliseconds <= now
      })
    else { return nil }
    var command = commands.remove(at: index)
    byteCount -= command.frame.count
    command.repairCount = repairCount
    return command
  }
}
