// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// The sorted set that holds the stamps of a database or of a cluster's shard.
///
/// This is a class because each ``Stamp`` has one, and a copy would retain four references.
final class StampSet {
  /// A cluster rejects a transaction that names two slots, but not a script with an undeclared key.
  /// Redis caches one slot per connection, so the script follows all commands for other slots, and
  /// `PING` clears that cache. Redis 7.4 would otherwise miss the key while its slot is migrating.
  /// `EVALSHA` is unsafe here: `NOSCRIPT` does not abort a transaction.
  private static let script =
    "#!lua flags=allow-oom,allow-cross-slot-keys\n"
    + "redis.call('PING') return redis.call('ZADD',unpack(ARGV))"

  let name: String
  let refresh: [UInt8]
  /// A write without a reply. Redis flushes its sockets in the reverse order of their first output
  /// (`networking.c`, `putClientInPendingWriteQueue`), so the replicas now come after this
  /// connection, and a crash rarely loses the reply to a write that survives.
  let silentWrite: [UInt8]
  private var addition: [UInt8] = []

  /// - Parameter slot: One of the shard's slots; nil without a cluster.
  init(slot: HashSlot?) {
    name = slot.map { StampKey.name(tag: $0.tag) } ?? StampKey.name
    refresh = .command(["PEXPIRE", name, "\(StampKey.lifetimeMilliseconds)"])
    silentWrite = .command(["CLIENT", "REPLY", "SKIP"]) + refresh
    let arguments = slot == nil ? ["ZADD", name] : ["EVAL", Self.script, "0", name]
    addition.writeArrayHeader(arguments.count + 2)
    for argument in arguments { addition.writeBulk(argument) }
  }

  func add(_ member: String, score: Int64) -> [UInt8] {
    var command: [UInt8] = []
    add(member, score: score, to: &command)
    return command
  }

  func add(_ member: String, score: Int64, to output: inout [UInt8]) {
    output += addition
    output.writeBulk(String(score))
    output.writeBulk(member)
  }
}
