// SPDX-License-Identifier: Apache-2.0
import RESP

/// Calls that go to Redis in one write. Each may be run twice, and their order does not matter.
///
/// The data path loads the script of the last call alone, and sends that one alone again. So an
/// earlier call that has failed, or whose reply is missing, gets a turn of its own.
struct Batch: Sendable {
  private var calls: [RedisCall]
  private var replies: [RESPValue?]
  /// The places of the calls under way.
  private var sent: [Int] = []
  private var leadReplies: [RESPValue] = []

  init(_ calls: [RedisCall]) {
    self.calls = calls
    replies = calls.map { _ in nil }
  }

  /// All replies in the order of the calls, once ``nextCall()`` has no call left.
  var allReplies: [RESPValue] { replies.compactMap { $0 } }

  /// Whether the command goes on where the last call under way fails.
  var isOptional: Bool { sent.last.map { calls[$0].isOptional } ?? false }

  /// Whether some of the calls have written, and others are still open.
  var isHalfWritten: Bool { zip(calls, replies).contains { $0.isWrite && $1 != nil } }

  /// What is to be sent; nil: all calls are answered.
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
    let value = try? RESPValue.parse(reply, from: 0, limits: ScanLimits())?.value
    leadReplies.append(value ?? .error("ERR Redis sent a reply that could not be parsed"))
  }

  /// Takes the reply to the last call under way.
  mutating func receive(_ reply: RESPValue) {
    guard let last = sent.last else { return }
    replies[last] = reply
    guard leadReplies.count == sent.count - 1 else { return }
    for (place, reply) in zip(sent, leadReplies) {
      if case .error = reply { continue }
      replies[place] = reply
    }
  }
}
