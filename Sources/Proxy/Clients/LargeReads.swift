// SPDX-License-Identifier: Apache-2.0

/// Reads that have had a very large reply, and when each may be sent again.
///
/// Redis serves nobody else while it builds a reply: about a millisecond for each MiB. The size of
/// a first reply cannot be known. But a read that is repeated must not keep Redis from all others.
struct LargeReads {
  /// From this size on, a reply keeps Redis for longer than others should wait.
  static let replyBytesMin = 16 << 20

  /// Longer commands are not remembered.
  static let commandBytesMax = 64 << 10

  private static let readsMax = 16
  /// A read whose reply has shrunk meanwhile waits this long at most.
  private static let pauseMillisecondsMax: Int64 = 5_000
  /// How long others wait for the size of a repeated read's reply.
  private static let probeMilliseconds: Int64 = 1_000
  /// How long a read that nobody repeats is remembered.
  private static let keptMilliseconds: Int64 = 60_000

  private struct Read {
    let command: [UInt8]
    let database: Int
    /// When it may be sent next.
    var dueMilliseconds: Int64
    /// When it is forgotten, unless it has another large reply.
    var endMilliseconds: Int64
  }

  private var reads: [Read] = []

  var isEmpty: Bool { reads.isEmpty }

  /// Notes that a command's reply is large. `bytesPerSecond`: how much the command may get; 0: any
  /// amount.
  mutating func note(
    _ command: [UInt8], database: Int, replyBytes: Int, bytesPerSecond: Int, at now: Int64
  ) {
    guard bytesPerSecond > 0 else { return }
    let pause = Double(replyBytes) * 1000 / Double(bytesPerSecond)
    let due = now + Int64(min(pause, Double(Self.pauseMillisecondsMax)))
    reads.removeAll { $0.database == database && $0.command == command }
    if reads.count == Self.readsMax { reads.removeFirst() }
    reads.append(
      Read(
        command: command, database: database, dueMilliseconds: due,
        endMilliseconds: due + Self.keptMilliseconds))
  }

  /// Whether a read may be sent now. If so, its repetitions wait for the size of its reply.
  mutating func admit(_ command: UnsafeRawBufferPointer, database: Int, at now: Int64) -> Bool {
    reads.removeAll { $0.endMilliseconds <= now }
    let index = reads.firstIndex {
      $0.command.count == command.count && $0.database == database
        && $0.command.elementsEqual(command)
    }
    guard let index else { return true }
    guard reads[index].dueMilliseconds <= now else { return false }
    reads[index].dueMilliseconds = now + Self.probeMilliseconds
    reads[index].endMilliseconds = now + Self.probeMilliseconds
    return true
  }
}
