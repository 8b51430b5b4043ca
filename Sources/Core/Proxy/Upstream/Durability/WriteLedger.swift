// SPDX-License-Identifier: Apache-2.0
import RESP

/// Keeps the stamps that show whether a later master has an upstream's confirmed writes.
///
/// Any master has a prefix of the history, so a stamp covers the writes that were confirmed before
/// it was issued, and those ahead of it on its connection.
struct WriteLedger {
  /// Where and when a stamp was issued.
  struct Origin {
    fileprivate var link = 0
    fileprivate var confirmedCount = 0
    fileprivate var unstampedCount = 0
    fileprivate var milliseconds = Int64.min
  }

  private static let stampsMax = 16

  private var stamps: [(stamp: Stamp, confirmedCount: Int)] = []
  private var confirmedCount = 0
  private var unstampedCount = 0
  private var lastMilliseconds = Int64.min
  /// The latest origin of a confirmed stamp.
  private var covered = Origin()

  func origin(link: Int, at now: Int64) -> Origin {
    Origin(
      link: link, confirmedCount: confirmedCount, unstampedCount: unstampedCount, milliseconds: now)
  }

  mutating func released(_ item: HeldReply, at now: Int64) {
    guard item.facts.replicas != nil, item.facts.purpose != .wait, item.facts.effect != .touch
    else { return }
    // A rejected write and an aborted transaction store no stamp.
    let mayLackStamp: Bool =
      item.reply.first == UInt8(ascii: "-")
      || item.due.kind == .transactionEnd && item.reply.withUnsafeBytes { ServerReply.isNull($0) }
    let stamp = mayLackStamp ? nil : item.stamp
    for _ in 0..<item.count { confirmed(stamp, at: now) }
  }

  mutating func confirmed(_ stamp: Stamp?, at now: Int64) {
    (confirmedCount, lastMilliseconds) = (confirmedCount + 1, now)
    guard let stamp, stamp.isTrusted else { return unstampedCount += 1 }
    guard stamp !== stamps.last?.stamp else { return }
    let origin: Origin = stamp.origin
    stamps.removeAll {
      $0.confirmedCount <= origin.confirmedCount
        || $0.stamp.origin.link == origin.link && $0.stamp.number <= stamp.number
    }
    guard stamps.count < Self.stampsMax else { return unstampedCount += 1 }
    stamps.append((stamp, confirmedCount))
    if origin.confirmedCount >= covered.confirmedCount { covered = origin }
  }

  /// Forgets the writes so far, so that their loss is reported only once.
  mutating func reset() { (stamps, covered) = ([], origin(link: 0, at: .min)) }

  var writes: ConfirmedWrites {
    let marks: [ConfirmedWrites.Mark] = stamps.map { stamp, _ in
      .init(
        database: stamp.database, key: stamp.key.name, writer: stamp.writer, counter: stamp.counter,
        number: stamp.number)
    }
    var writes = ConfirmedWrites(
      marks: marks, uncoveredCount: unstampedCount - covered.unstampedCount)
    (writes.coveredMilliseconds, writes.lastMilliseconds) = (covered.milliseconds, lastMilliseconds)
    return writes
  }
}

extension Worker {
  /// By shard.
  package var confirmedWrites: [ConfirmedWrites] { router.upstreams.map(\.ledger.writes) }

  package func takeConfirmedWrites(shard: Int) -> ConfirmedWrites? {
    guard router.upstreams.indices.contains(shard) else { return nil }
    defer { router.upstreams[shard].ledger.reset() }
    return router.upstreams[shard].ledger.writes
  }
}
