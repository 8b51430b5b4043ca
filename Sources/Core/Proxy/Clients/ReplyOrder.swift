// SPDX-License-Identifier: Apache-2.0
import DequeModule

/// Keeps a client's replies in command order, whether they come from Redis or from the daemon.
///
/// Each command gets a position. A reply that arrives early is buffered. That is common only for a
/// pipeline on a cluster.
struct ReplyOrder {
  private(set) var issued: UInt64 = 0
  private(set) var answered: UInt64 = 0
  /// Replies that arrived early, by ascending position.
  private var early: [(position: UInt64, reply: [UInt8])] = []
  /// Messages, each with the position of the reply that Redis gave before it.
  private var messages: Deque<(position: UInt64, bytes: [UInt8])> = []

  var isSettled: Bool { issued == answered }
  var outstanding: Int { Int(issued - answered) }
  var hasEarlyReplies: Bool { !early.isEmpty }
  /// The size of the buffered replies and messages.
  private(set) var bufferedBytes = 0

  mutating func issue() -> UInt64 {
    defer { issued += 1 }
    return issued
  }

  /// Withdraws the last position, for a command that is requeued.
  mutating func withdrawLast() {
    precondition(issued > answered)
    issued -= 1
  }

  /// Answers `count` commands from `position` on, and appends every reply that is now in order to
  /// `output`. Several commands can be answered together only if all earlier ones are answered.
  mutating func answer(
    _ position: UInt64, with reply: UnsafeRawBufferPointer, count: UInt32 = 1,
    into output: inout [UInt8]
  ) {
    precondition(
      position >= answered && position + UInt64(count) <= issued, "a command is answered once")
    assert(count == 1 || position == answered)
    guard position == answered else { return buffer(position, reply) }
    output.append(contentsOf: reply)
    answered += UInt64(count)
    if !messages.isEmpty { releaseMessages(into: &output) }
    var due = 0
    while due < early.count, early[due].position == answered {
      output.append(contentsOf: early[due].reply)
      answered += 1
      releaseMessages(into: &output)
      bufferedBytes -= early[due].reply.count
      due += 1
    }
    if due > 0 { early.removeFirst(due) }
  }

  /// Counts the next command as answered, because its reply was delivered elsewhere. Nothing may be
  /// buffered.
  mutating func skip() {
    precondition(issued > answered && early.isEmpty)
    answered += 1
  }

  /// Buffers a message until the earlier replies are delivered. Returns false if they already are.
  ///
  /// - Parameter position: The last reply that is held elsewhere, if any.
  mutating func append(message: UnsafeRawBufferPointer, behind position: UInt64?) -> Bool {
    guard let last = [position, early.last?.position].compactMap({ $0 }).max(), last >= answered
    else { return false }
    messages.append((last, Array(message)))
    bufferedBytes += message.count
    return true
  }

  private mutating func releaseMessages(into output: inout [UInt8]) {
    while let first = messages.first, first.position < answered {
      output.append(contentsOf: first.bytes)
      bufferedBytes -= first.bytes.count
      messages.removeFirst()
    }
  }

  private mutating func buffer(_ position: UInt64, _ reply: UnsafeRawBufferPointer) {
    // Most replies arrive in order.
    let index = early.lastIndex { $0.position <= position }.map { $0 + 1 } ?? 0
    precondition(index == 0 || early[index - 1].position != position)
    // Appending is much cheaper than inserting at the end.
    if index == early.count {
      early.append((position, Array(reply)))
    } else {
      early.insert((position, Array(reply)), at: index)
    }
    bufferedBytes += reply.count
  }
}
