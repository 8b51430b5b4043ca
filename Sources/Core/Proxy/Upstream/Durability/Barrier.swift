// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Measures replication progress in rounds, each of which covers all writers of an upstream.
///
/// `WAIT` succeeds immediately on a connection that has written nothing. A `PUBLISH` advances the
/// offset that `WAIT` waits for (Redis 7.0 `pubsub.c`, `publishCommand` forces its propagation).
/// A cluster does not replicate `PUBLISH`, so there a script sets a key and deletes it again. The
/// script also serves a user whose ACL has no channels.
struct Barrier {
  struct Answer {
    /// How many replicas have every write that preceded the round.
    let count: Int
    /// Whether `WAIT` found fewer replicas than it asked for.
    let hasTimedOut: Bool
    /// An offset that includes those writes and the round's own, and the replicas at its end.
    var progress: (offset: UInt64, replicas: [ConnectedReplica])?

    /// How many replicas have an earlier round's offset. `WAIT` never counts a replica that takes
    /// longer than a round, because each round waits for a new offset.
    func count(reaching offset: UInt64?) -> Int {
      guard let offset, let progress else { return count }
      return max(count, progress.replicas.count { $0.offset ?? 0 >= max(1, offset) })
    }

    func omitting(_ stale: StaleReplicaConnections, at now: Int64) -> Self {
      var answer = self
      answer.progress = progress.map { ($0.offset, stale.removed(from: $0.replicas, at: now)) }
      return answer
    }
  }

  private enum Step { case asking, publish, offset, wait, progress }

  /// The timeout of each `WAIT`.
  static let sliceMilliseconds = 50
  private static let receivedBytesMax = 1 << 20
  static let channel = "holdfast:barrier"

  /// In a cluster, keys in slots that the master owns. If one fails, the next round uses another.
  var keys: [String]? { didSet { mark = makeMark() } }
  /// Whether the master owns no slot yet, and ``keys`` are in one that it is importing.
  var isImporting = false
  private var failureCount = 0 { didSet { mark = makeMark() } }
  /// Outside a cluster, whether to use the script. It changes whenever Redis forbids the mark.
  private var usesScript = false
  /// The command that advances the replication offset.
  private var mark = [UInt8].command(["PUBLISH", channel, ""])

  /// The number of the current or last round.
  private(set) var round: UInt64 = 0
  /// The connection of the current round; nil between rounds.
  private(set) var link: LinkID?
  /// What that connection has received during the round.
  private var receivedBytes = 0
  /// Whether the last round ended without a timeout, so that writes can queue behind the next one.
  private(set) var isPrompt = false
  /// The replica count and start time of the last round.
  private(set) var asked: (count: Int, milliseconds: Int64) = (0, 0)
  /// What the last successful `WAIT` returned.
  private(set) var lastCount = 0
  /// Whether every online replica acknowledged the last round. The next one then saves the `INFO`
  /// that reads the offset, which matters only if some do not.
  private var wasUnanimous = true
  /// When a round last found that every connected replica had acknowledged it.
  private var completeMilliseconds: Int64?
  /// A command failed. Without the `PUBLISH`, `WAIT` would succeed without checking anything.
  private var isVoid = false
  /// The connection of the last round, if that round failed.
  private(set) var failedLink: LinkID?
  /// Whether the round proves nothing without the replies to `INFO`.
  private var needsProgress = false
  /// The commands whose replies are due, and what the earlier replies reported.
  private var steps: ArraySlice<Step> = []
  private var offset: UInt64?
  private var answer: Answer?
  /// The earliest start of the next round after a failed one.
  private var notBeforeMilliseconds: Int64 = 0

  func mayAsk(at now: Int64) -> Bool { link == nil && now >= notBeforeMilliseconds }

  /// The first round that covers a write whose reply has just arrived. Redis keeps no order between
  /// connections, so the current round covers only the writes ahead of it on its own.
  func firstRound(coveringReplyOn link: LinkID?) -> UInt64 {
    link != nil && link == self.link ? round : round + 1
  }

  /// Returns the commands to send. The reply to the last one goes to ``answered(_:at:)``, the
  /// others to ``marked(_:)``.
  ///
  /// - Parameters:
  ///   - identifiesReplicas: Whether to find out which replicas have acknowledged, too.
  ///   - expectsLag: Whether a replica may acknowledge only after the round.
  mutating func ask(
    for count: Int, identifiesReplicas: Bool, expectsLag: Bool, on link: LinkID, at now: Int64
  ) -> [[UInt8]] {
    let readsOffset =
      expectsLag || answer?.hasTimedOut == true || identifiesReplicas && !wasUnanimous
    needsProgress = identifiesReplicas
    (self.link, receivedBytes) = (link, 0)
    round += 1
    asked = (count, now)
    (isVoid, failedLink, answer, offset) = (false, nil, nil, nil)
    // `WAIT` cannot be interrupted, so ask only for the connected replicas. The delay then comes
    // from `notBeforeMilliseconds`, which a new view can cancel.
    let isComplete = completeMilliseconds.map { now - $0 <= 2 * Self.sliceMilliseconds } ?? false
    let count = identifiesReplicas && isComplete ? min(count, lastCount) : count
    completeMilliseconds = nil
    steps =
      readsOffset
      ? [.publish, .offset, .wait, .progress]
      : identifiesReplicas ? [.publish, .wait, .progress] : [.publish, .wait]
    if isImporting { steps = [.asking] + steps }
    return steps.map { step in
      switch step {
      case .offset, .progress: ReplicationProgress.command
      case .asking: .command(["ASKING"])
      case .publish: mark
      case .wait: .command(["WAIT", String(count), String(Self.sliceMilliseconds)])
      }
    }
  }

  private func makeMark() -> [UInt8] {
    guard let keys = keys ?? (usesScript ? ["\(Self.channel):{0}"] : nil) else {
      return .command(["PUBLISH", Self.channel, ""])
    }
    let key = keys.isEmpty ? Self.channel : keys[failureCount % keys.count]
    return .command(["EVAL", Self.script, "1", key])
  }

  /// At `maxmemory`, Redis allows a `SET` only in a script and after another write. The TTL
  /// removes the key if an ACL forbids `DEL`.
  private static let script =
    "redis.call('PEXPIRE',KEYS[1],10000);redis.call('SET',KEYS[1],'','PX',10000);"
    + "redis.pcall('DEL',KEYS[1]);return(1)"

  /// Whether a pushed message is a round's `PUBLISH`, or a keyspace notification about its key or
  /// about the stamps.
  static func isOwn(message: UnsafeRawBufferPointer) -> Bool {
    // Nearly all other messages are rejected without parsing.
    let tail = message.suffix(96)
    guard
      tail.indices.contains(where: {
        tail[$0] == UInt8(ascii: "h") && tail[$0...].starts(with: "holdfast:".utf8)
      }),
      let parts = RESPValue(reply: message)?.elements?.compactMap(\.text), parts.count >= 3,
      parts[0].hasSuffix("message")
    else { return false }
    let (name, payload) = (parts[parts.count - 2], parts[parts.count - 1])
    let key: Substring = name.drop { $0 != ":" }.dropFirst()
    func isOwnKey(_ key: Substring) -> Bool {
      key.hasPrefix("\(channel):") || StampKey.matches(key.utf8)
    }
    return name == channel || name.hasPrefix("__keyspace@") && isOwnKey(key)
      || name.hasPrefix("__keyevent@") && isOwnKey(payload[...])
  }

  mutating func marked(_ reply: UnsafeRawBufferPointer) {
    let step = steps.popFirst()
    let isRequired = needsProgress || step != .offset && step != .progress
    if reply.first == UInt8(ascii: "-"), isRequired { isVoid = true }
    switch step {
    case .offset: offset = ReplicationProgress(reply)?.offset
    case .wait:
      let text = String(decoding: reply.dropFirst().dropLast(2), as: UTF8.self)
      answer = Int(text).map { Answer(count: $0, hasTimedOut: $0 < asked.count) }
    case .progress:
      guard let progress = ReplicationProgress(reply), let count = answer?.count else {
        return isVoid = isVoid || isRequired
      }
      let acknowledged = progress.replicas.compactMap(\.offset)
      wasUnanimous = count >= acknowledged.count + progress.portlessCount
      // Exactly `count` replicas have the round's writes, so the lowest of their offsets has too.
      let lowest = wasUnanimous ? acknowledged.min() : nil
      answer?.progress = (offset ?? lowest ?? progress.offset, progress.replicas)
    case .publish:
      if reply.starts(with: "-NOPERM".utf8) || reply.starts(with: "-ERR".utf8) {
        usesScript.toggle()
      }
    case .asking, nil: break
    }
  }

  /// Handles the last reply. Returns nil if the replies prove nothing.
  mutating func answered(_ reply: UnsafeRawBufferPointer, at now: Int64) -> Answer? {
    marked(reply)
    (failedLink, link) = (isVoid ? link : nil, nil)
    isPrompt = !isVoid && answer?.hasTimedOut == false
    guard !isVoid, let answer else {
      // Not allowed, or the node's role has changed.
      failureCount += 1
      notBeforeMilliseconds = now + Int64(Self.sliceMilliseconds)
      return nil
    }
    lastCount = answer.count
    if wasUnanimous, answer.count > 0, answer.progress?.replicas.count == answer.count {
      completeMilliseconds = now
    }
    if answer.hasTimedOut {
      // Redis waits before it reports too few replicas. Do not busy-poll a server that does not.
      notBeforeMilliseconds = asked.milliseconds + Int64(Self.sliceMilliseconds)
    }
    return answer
  }

  /// Allows the next round immediately, because the connected replicas may now be enough.
  mutating func requirementsChanged() {
    if completeMilliseconds != nil { notBeforeMilliseconds = 0 }
  }

  /// Abandons a round that waits behind large replies, which would all be held until it ends.
  mutating func received(_ byteCount: Int, on link: LinkID) {
    guard link == self.link else { return }
    receivedBytes += byteCount
    if receivedBytes > Self.receivedBytesMax { abandon(on: link) }
  }

  /// If the current round is on this connection, it is repeated on another.
  mutating func abandon(on link: LinkID) {
    if link == self.link { (self.link, isPrompt) = (nil, false) }
  }
}
