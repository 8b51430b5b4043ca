// SPDX-License-Identifier: Apache-2.0
import DequeModule

/// Keeps one client's replies in the order of its commands, also where some come from Redis and
/// others from the daemon.
///
/// Each command takes a position. A reply whose turn has not come is held; nearly always nothing is
/// held.
struct ReplyOrder {
  /// Commands taken so far.
  private(set) var issued: UInt64 = 0
  /// Commands answered so far.
  private(set) var answered: UInt64 = 0
  /// Replies that came before their turn, by rising position.
  private var held: [(position: UInt64, reply: [UInt8])] = []
  /// Messages, each with the position of the reply that Redis gave before it.
  private var messages: Deque<(position: UInt64, bytes: [UInt8])> = []

  var isSettled: Bool { issued == answered }
  var outstanding: Int { Int(issued - answered) }
  /// Bytes of replies that came before their turn.
  private(set) var heldBytes = 0

  /// Takes the next command's position.
  mutating func issue() -> UInt64 {
    defer { issued += 1 }
    return issued
  }

  /// Takes back the last position, of a command that will be taken again.
  mutating func withdrawLast() {
    precondition(issued > answered)
    issued -= 1
  }

  /// Answers the command at `position`; every reply whose turn has come is added to `output`.
  mutating func answer(
    _ position: UInt64, with reply: UnsafeRawBufferPointer, into output: inout [UInt8]
  ) {
    precondition(position >= answered && position < issued, "a command is answered once")
    guard position == answered else { return hold(position, Array(reply)) }
    output.append(contentsOf: reply)
    answered += 1
    if !messages.isEmpty { releaseMessages(into: &output) }
    var due = 0
    while due < held.count, held[due].position == answered {
      output.append(contentsOf: held[due].reply)
      answered += 1
      releaseMessages(into: &output)
      heldBytes -= held[due].reply.count
      due += 1
    }
    if due > 0 { held.removeFirst(due) }
  }

  /// Keeps a message until the replies before it are given. False: they are, and it may go now.
  ///
  /// - Parameter position: The last reply that is held elsewhere; nil: none is.
  mutating func append(message: UnsafeRawBufferPointer, behind position: UInt64?) -> Bool {
    guard let last = [position, held.last?.position].compactMap({ $0 }).max(), last >= answered
    else { return false }
    messages.append((last, Array(message)))
    heldBytes += message.count
    return true
  }

  private mutating func releaseMessages(into output: inout [UInt8]) {
    while let first = messages.first, first.position < answered {
      output.append(contentsOf: first.bytes)
      heldBytes -= first.bytes.count
      messages.removeFirst()
    }
  }

  private mutating func hold(_ position: UInt64, _ reply: [UInt8]) {
    // Most replies come in their order.
    let index = held.lastIndex { $0.position <= position }.map { $0 + 1 } ?? 0
    precondition(index == 0 || held[index - 1].position != position)
    held.insert((position, reply), at: index)
    heldBytes += reply.count
  }
}
