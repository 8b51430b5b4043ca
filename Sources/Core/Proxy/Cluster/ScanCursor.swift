// SPDX-License-Identifier: Apache-2.0

/// The cursor of a `SCAN` over all shards. Its low bits are a tag for the shard that is being
/// scanned, and the rest is that shard's own cursor. It is valid on every host.
///
/// Tags depend on the slot map. Once a slot has moved, keys may be on a shard that was already
/// scanned, so the tag matches no shard and the scan restarts. `SCAN` may repeat keys, but must not
/// omit any.
enum ScanCursor {
  /// Redis 8 and Valkey use 14 bits for a slot, which leaves 36 for the position in that slot.
  private static let tagBits = 14
  private static let tagMax: UInt64 = (1 << 14) - 1

  /// One `SCAN` call to one shard.
  struct Step {
    let shard: Int
    /// The cursor to send to the shard.
    let cursor: UInt64
    fileprivate let tag: UInt64
    /// The tag of the next shard; 0 if this is the last.
    fileprivate let nextTag: UInt64

    /// Returns the client's next cursor, or nil if the shard's cursor is too large to encode.
    func cursor(after reply: UInt64) -> UInt64? {
      guard reply != 0 else { return nextTag }
      guard reply.leadingZeroBitCount >= ScanCursor.tagBits else { return nil }
      return (reply << ScanCursor.tagBits) | tag
    }
  }

  /// Returns nil if no shard owns a slot.
  static func step(at cursor: UInt64, in map: ShardMap) -> Step? {
    let masters = map.masters
    guard !masters.isEmpty else { return nil }
    let base = map.fingerprint % tagMax
    // No tag is 0, because that cursor begins and ends a scan.
    let tags: [UInt64] = masters.indices.map { (position: Int) -> UInt64 in
      let sum: UInt64 = base + UInt64(position)
      return sum % tagMax + 1
    }
    let found = tags.firstIndex(of: cursor & tagMax)
    let position = found ?? 0
    let shardCursor: UInt64 = found == nil ? 0 : cursor >> tagBits
    let nextTag: UInt64 = position + 1 < tags.count ? tags[position + 1] : 0
    return Step(
      shard: masters[position], cursor: shardCursor, tag: tags[position], nextTag: nextTag)
  }
}
