// SPDX-License-Identifier: Apache-2.0

/// Decides when writes must wait, because their replies could not be held.
///
/// A reply's size is unknown until it arrives, so the replies that are due count as large as the
/// recent ones. Otherwise all waiting clients would flood the worker as soon as there is room.
struct HeldMemory {
  var bytesMax: Int
  private var byteCount = 0
  private var dueCount = 0
  /// A maximum that decays with each reply.
  private var recentReplyBytes = 0

  init(_ configuration: ProxyConfiguration) { bytesMax = configuration.outputBytesMax / 4 }

  var isFull: Bool { byteCount + dueCount * recentReplyBytes > bytesMax }
  /// Whether each write must be counted, instead of each batch.
  var expectsLargeReplies: Bool { recentReplyBytes >= 4 << 10 }

  mutating func writeSent() { dueCount += 1 }

  /// Adds `count` replies of this total size.
  mutating func add(_ replyBytes: Int, count: Int) {
    byteCount += replyBytes
    dueCount = max(0, dueCount - count)
    for _ in 0..<count { recentReplyBytes -= recentReplyBytes / 16 }
    recentReplyBytes = max(replyBytes / count, recentReplyBytes)
  }

  mutating func remove(_ replyBytes: Int) { byteCount -= replyBytes }

  /// Gradually forgets the writes that fail, block or change nothing.
  mutating func tick() {
    dueCount /= 2
    if byteCount == 0 { recentReplyBytes /= 2 }
  }
}
