// SPDX-License-Identifier: Apache-2.0
import RESP

/// Calls that are pipelined in one write. Each is safe to retry, and their order does not matter.
///
/// The proxy loads the script of the last call only, and retries only that call. An earlier call
/// that fails or gets no reply is therefore retried separately.
struct Batch: Sendable {
  private var calls: [RedisCall]
  private var replies: [RESPValue?]
  /// The positions of the calls in flight.
  private var sent: [Int] = []
  private var leadReplies: [RESPValue] = []

  init(_ calls: [RedisCall]) {
    self.calls = calls
    replies = calls.map { _ in nil }
  }

  /// All replies in the order of the calls, once ``nextCall()`` has no call left.
  var allReplies: [RESPValue] { replies.compactMap { $0 } }

  /// Whether the command continues if the last call in flight fails.
  var isOptional: Bool { sent.last.map { calls[$0].isOptional } ?? false }

  /// Whether a write in this batch has already completed.
  var isHalfWritten: Bool { zip(calls, replies).contains { $0.isWrite && $1 != nil } }

  /// Returns the next call to send, or nil once all calls have replies.
  mutating func nextCall() -> RedisCall? {
    let open = replies.indices.filter { replies[$0] == nil }
    guard let first = open.first else { return nil }
    sent = sent.count > 1 ? [first] : open
    leadReplies = []
    guard sent.count == 1 else { return RedisCall(together: sent.map { calls[$0] }) }
    defer { calls[first].forgetFrame() }
    return calls[first]
  }

  mutating func receiveLead(_ reply: UnsafeRawBufferPointer) {
    let value = RESPValue(reply: reply)
    leadReplies.append(value ?? .error("ERR Redis sent a reply that could not be parsed"))
  }

  /// Handles the reply to the last call in flight.
  mutating func receive(_ reply: RESPValue) {
    guard let last = sent.last else { return }
    replies[last] = reply
    guard leadReplies.count == sent.count - 1 else { return }
    for (position, reply) in zip(sent, leadReplies) {
      if case .error = reply { continue }
      replies[position] = reply
    }
  }
}
