// SPDX-License-Identifier: Apache-2.0

/// Throttles repeated reads with very large replies.
///
/// Redis serves no other client while it builds a reply, at about a millisecond per MiB. The size
/// of a first reply cannot be known, but repeating the read must not starve other clients.
struct LargeReads {
  /// From this size on, a reply blocks Redis noticeably.
  static let replyBytesMin = 16 << 20
  static let commandBytesMax = 64 << 10
  /// How long a connection is throttled at most. A single reader never waits that long.
  static let timeoutMilliseconds = pauseMillisecondsMax + 1_000

  private static let readsMax = 16
  /// Bounds the delay for a read whose reply has since become small.
  private static let pauseMillisecondsMax: Int64 = 5_000
  private static let keptMilliseconds: Int64 = 60_000

  /// One execution of a read.
  struct Turn: Equatable {
    let client: ClientID
    let position: UInt64
  }

  private struct Read {
    let command: [UInt8]
    let database: Int
    let dueMilliseconds: Int64
    /// The execution since its last large reply, if any.
    var turn: Turn?
    /// Whether Redis closes the connection instead of sending the reply.
    var breaksConnection = false
  }

  private var reads: [Read] = []

  var isEmpty: Bool { reads.isEmpty }

  /// Records a large reply. `bytesPerSecond` is the read's rate limit; 0 means unlimited.
  mutating func note(
    _ command: [UInt8], database: Int, replyBytes: Int, bytesPerSecond: Int, at now: Int64
  ) {
    guard bytesPerSecond > 0, command.count <= Self.commandBytesMax else { return }
    let pause = Double(replyBytes) * 1000 / Double(bytesPerSecond)
    let due = now + Int64(min(pause, Double(Self.pauseMillisecondsMax)))
    remember(Read(command: command, database: database, dueMilliseconds: due))
  }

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

  /// Whether a read may be sent now. If so, its repetitions wait until the reply's size is known.
  mutating func admit(
    _ command: UnsafeRawBufferPointer, database: Int, as turn: Turn, at now: Int64,
    isUnanswered: (Turn) -> Bool
  ) -> Bool {
    // An execution that ended without a call to `note` had a small reply.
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
