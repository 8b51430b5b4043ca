// SPDX-License-Identifier: Apache-2.0

/// Recognizes a master whose own traffic fills its host's link. That load would follow the master
/// to any other host. Times are in milliseconds.
///
/// The link's capacity is unknown, so two signs are required: much traffic, and answers that wait
/// in the network without being lost. A lossy link loses packets without queueing the others, and a
/// slow process' kernel still acknowledges a query in time.
struct Congestion {
  /// Traffic below this rate, in and out together, is unlikely to fill a server's link.
  private static let busyBytesPerSecond: Int64 = 500_000
  /// Linux waits this long before a retransmission, so a longer delay may be a lost reply.
  private static let retransmissionMilliseconds: Int64 = 200
  private static let queuedAnswersMin = 3

  /// The shortest network time of any answer so far. Recent answers are no baseline, because a
  /// standing queue delays all of them.
  private var fastest = Int64.max
  private var busyAt = Int64.min / 2
  private var queuedAt: [Int64] = []
  private var seenAt = Int64.min / 2

  /// Whether the link was full within the time for which delays count.
  func isRecent(at now: Int64) -> Bool { now - seenAt < NodeDelays.window }

  /// - Parameter late: How much longer the answer took than the fastest recent one.
  mutating func observe(_ sample: NodeSample, late: Int64, at now: Int64) {
    fastest = min(fastest, sample.networkMilliseconds)
    guard sample.isMaster else { return }
    if sample.bytesPerSecond >= Self.busyBytesPerSecond { busyAt = now }
    let wait = sample.networkMilliseconds - fastest - (sample.workMilliseconds ?? 0)
    if wait > NodeDelays.answerTolerance, late < Self.retransmissionMilliseconds,
      !sample.wasRetransmitted
    {
      queuedAt = (queuedAt + [now]).suffix(Self.queuedAnswersMin)
    }
    let queuedCount = queuedAt.count { now - $0 < NodeDelays.window }
    if queuedCount == Self.queuedAnswersMin, now - busyAt < NodeDelays.window { seenAt = now }
  }
}
