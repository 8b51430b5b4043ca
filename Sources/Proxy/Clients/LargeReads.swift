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
  /// How long a connection waits for turns. A lone reader never waits that long.
  static let patienceMilliseconds = pauseMillisecondsMax + 1_000

  private static let readsMax = 16
  /// A read whose reply has shrunk meanwhile waits this long at most.
  private static let pauseMillisecondsMax: Int64 = 5_000
  /// How long a read is remembered after its last large reply.
  private static let keptMilliseconds: Int64 = 60_000

  /// One sending of a read.
  struct Turn: Equatable {
    let client: ClientID
    let position: UInt64
  }

  private struct Read {
    let command: [UInt8]
    let database: Int
    /// When it may be sent next.
    let dueMilliseconds: Int64
    /// Who has sent it since its last large reply.
    var turn: Turn?
    /// Whether Redis closes the connection instead of sending the reply.
    var breaksConnection = false
  }

  private var reads: [Read] = []

  var isEmpty: Bool { reads.isEmpty }

  /// Notes that a read's reply is large. `bytesPerSecond`: what the read may get; 0: any amount.
  mutating func note(
    _ command: [UInt8], database: Int, replyBytes: Int, bytesPerSecond: Int, at now: Int64
  ) {
    guard bytesPerSecond > 0, command.count <= Self.commandBytesMax else { return }
    let pause = Double(replyBytes) * 1000 / Double(bytesPerSecond)
    let due = now + Int64(min(pause, Double(Self.pauseMillisecondsMax)))
    remember(Read(command: command, database: database, dueMilliseconds: due))
  }

  /// Notes that a read kept breaking a connection that carried nothing else.
  mutating func noteBreaking(_ command: [UInt8], database: Int, at now: Int64) {
    guard command.count <= Self.commandBytesMax else { return }
    remember(
      Read(command: command, database: database, dueMilliseconds: now, breaksConnection: true))
  }

  func breaksConnection(_ command: UnsafeRawBufferPointer, database: Int, at now: Int64) -> Bool {
    reads.contains {
      $0.breaksConnection && $0.database == database
        && now - $0.dueMilliseconds < Self.keptMilliseconds && $0.command.elementsEqual(command)
    }
  }

  private mutating func remember(_ read: Read) {
    reads.removeAll { $0.database == read.database && $0.command == read.command }
    if reads.count == Self.readsMax { reads.removeFirst() }
    reads.append(read)
  }

  /// Whether a read may be sent now. If so, its repetitions wait for the size of its reply.
  mutating func admit(
    _ command: UnsafeRawBufferPointer, database: Int, as turn: Turn, at now: Int64,
    isUnanswered: (Turn) -> Bool
  ) -> Bool {
    // A turn that has ended without a note had a small reply.
    reads.removeAll {
      now - $0.dueMilliseconds >= Self.keptMilliseconds || $0.turn.map(isUnanswered) == false
    }
    let index = reads.firstIndex {
      $0.command.count == command.count && $0.database == database
        && $0.command.elementsEqual(command)
    }
    guard let index else { return true }
    if reads[index].turn == nil, reads[index].dueMilliseconds <= now { reads[index].turn = turn }
    return reads[index].turn == turn
  }
}
