// SPDX-License-Identifier: Apache-2.0
import RESP

/// The cursor of a `SCAN` over all shards. Its low bits are the first slot of the shard that is
/// being scanned, and the rest is that shard's own cursor. It is therefore valid on every host.
enum ScanCursor {
  private static let slotBits: UInt64 = 14

  /// One `SCAN` call to one shard.
  struct Step {
    let shard: Int
    /// The cursor to send to the shard.
    let cursor: UInt64
    fileprivate let firstSlot: HashSlot
    /// The first slot of the next shard; nil if this is the last.
    fileprivate let nextSlot: HashSlot?

    /// Returns the client's next cursor, or nil if the shard's cursor is too large to encode.
    func cursor(after reply: UInt64) -> UInt64? {
      guard reply != 0 else { return UInt64(nextSlot?.index ?? 0) }
      guard reply.leadingZeroBitCount >= ScanCursor.slotBits else { return nil }
      return reply << ScanCursor.slotBits | UInt64(firstSlot.index)
    }
  }

  /// Returns nil if no shard owns a slot.
  static func step(at cursor: UInt64, in owners: [ShardMap.Owner]) -> Step? {
    guard !owners.isEmpty else { return nil }
    let slot = Int(cursor % UInt64(HashSlot.count))
    // If slots have moved and no shard begins here any longer, the scan restarts in an earlier one.
    let position = owners.lastIndex { $0.firstSlot.index <= slot } ?? 0
    let owner = owners[position]
    return Step(
      shard: owner.shard, cursor: owner.firstSlot.index == slot ? cursor >> slotBits : 0,
      firstSlot: owner.firstSlot, nextSlot: owners.dropFirst(position + 1).first?.firstSlot)
  }
}
