// SPDX-License-Identifier: Apache-2.0
import Failover

/// The cursor of a `SCAN` over all shards. Its low bits are a tag for the shard that is being
/// scanned, and the rest is that shard's own cursor. It is valid on every host.
///
/// Tags depend on the slot map and on the shard's process. Once a slot has moved, keys may be on a
/// shard that was already scanned, and a new master orders its keys differently. The tag then no
/// longer matches, and the scan restarts. `SCAN` may repeat keys, but must not omit any.
enum ScanCursor {
  /// Redis 8 and Valkey use 14 bits for a slot, which leaves 36 for the position in that slot.
  private static let tagBits = 14
  private static let tagMax: UInt64 = (1 << 14) - 1

  /// Numbers the shards of one slot map.
  fileprivate struct Tags {
    let shardCount: UInt64
    let fingerprint: UInt64

    /// No tag is 0, because that cursor begins and ends a scan.
    func tag(at position: Int, process: UInt64?) -> UInt64 {
      let variant = (fingerprint &+ (process ?? 0)) % max(1, ScanCursor.tagMax / shardCount)
      return 1 + UInt64(position) + shardCount * variant
    }
  }

  /// One `SCAN` call to one shard.
  struct Step {
    let shard: Int
    /// The cursor to send to the shard.
    let cursor: UInt64
    fileprivate let tags: Tags
    fileprivate let position: Int
    /// The tag of the next shard; 0 if this is the last.
    fileprivate let nextTag: UInt64

    /// Returns the client's next cursor, or nil if the shard's cursor is too large to encode.
    func cursor(after reply: UInt64) -> UInt64? {
      guard reply != 0 else { return nextTag }
      let own = ProcessCursor(reply)
      guard own.position.leadingZeroBitCount >= ScanCursor.tagBits else { return nil }
      return (own.position << ScanCursor.tagBits) | tags.tag(at: position, process: own.tag)
    }
  }

  /// Returns nil if no shard owns a slot.
  ///
  /// - Parameter tagsProcess: Whether the shard gets and returns a ``ProcessCursor``. Session
  ///   commands notice a new master themselves.
  static func step(at cursor: UInt64, in map: ShardMap, tagsProcess: Bool = false) -> Step? {
    let masters = map.masters
    guard !masters.isEmpty else { return nil }
    let tags = Tags(shardCount: UInt64(masters.count), fingerprint: map.fingerprint)
    func process(at position: Int) -> UInt64? {
      tagsProcess ? ProcessCursor.tag(ofProcess: map.view.shards[masters[position]].runID) : nil
    }
    func tag(at position: Int) -> UInt64 { tags.tag(at: position, process: process(at: position)) }
    let named = Int((max(1, cursor & tagMax) - 1) % tags.shardCount)
    let isValid = tag(at: named) == cursor & tagMax
    let position = isValid ? named : 0
    let own = ProcessCursor(position: isValid ? cursor >> tagBits : 0, tag: process(at: position))
    return Step(
      shard: masters[position], cursor: own.value, tags: tags, position: position,
      nextTag: position + 1 < masters.count ? tag(at: position + 1) : 0)
  }
}
