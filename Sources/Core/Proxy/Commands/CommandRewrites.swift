// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// Command rewrites that correct drivers' mistakes, for keys with the given prefixes.
///
/// A rewritten command becomes a `SET` with a TTL, or an `EVAL` of one of two scripts.
package struct CommandRewrites: Sendable, Equatable {
  /// Prefixes of keys whose plain `SET` gets a TTL, so that a session cannot live forever.
  package var ttlPrefixes: [[UInt8]] = []
  /// The TTL for ``ttlPrefixes``.
  package var ttlSeconds: Int64 = 7200
  /// Prefixes of keys that a late write must not bring back after `DEL` or `UNLINK`: a slow request
  /// may write its session long after the logout.
  package var tombstonePrefixes: [[UInt8]] = []
  /// How long writes to a deleted key are ignored.
  package var tombstoneSeconds: Int64 = 30
  var isCluster = false

  /// Creates rewrites that change nothing.
  package init() {}

  /// The key of a deleted key's tombstone. Tombstones are stored in Redis so that they apply to all
  /// hosts, and their prefix keeps them out of scans for sessions.
  private func mark(of key: [UInt8]) -> [UInt8] {
    SessionKeys.deletionMarker(of: key, isCluster: isCluster)
  }

  /// `DEL` or `UNLINK` as a script that also writes tombstones. It deletes first, because at
  /// `maxmemory` Redis allows a script's `SET` only after another write.
  static let deletion = Array(
    """
    local keys, count = tonumber(ARGV[2]), 0
    for i = 1, keys do count = count + redis.call(ARGV[1], KEYS[i]) end
    for i = keys + 1, #KEYS do redis.call('SET', KEYS[i], '', 'PX', ARGV[3]) end
    return count
    """.utf8)

  /// A write as a script. If the key has a tombstone, it writes nothing and returns the usual
  /// reply, which `ARGV[1]` selects.
  static let write = Array(
    """
    if redis.call('EXISTS', KEYS[2]) == 0 then
      return redis.call(ARGV[2], KEYS[1], unpack(ARGV, 3))
    end
    if ARGV[1] == 'OK' then return redis.status_reply('OK') end
    return 0
    """.utf8)

  /// Lua's `unpack` is limited to a few thousand values. No driver writes a session with more.
  private static let argumentsMax = 4_000

  /// Whether a script is ``deletion`` or ``write``: a second run of either has the same effect.
  static func isSettling(_ source: UnsafeRawBufferPointer) -> Bool {
    source.elementsEqual(deletion) || source.elementsEqual(write)
  }

  /// Returns the rewritten command, or nil if it needs no rewrite.
  func rewritten(_ name: String, _ arguments: RequestArguments) -> [UInt8]? {
    guard let key = arguments.argument(1) else { return nil }
    switch name {
    case "DEL", "UNLINK": return deletion(name, arguments)
    case "SET":
      guard arguments.count >= 3, let words = plainSet(arguments, key) else { return nil }
      if isMarked(key) { return write("OK", key, words) }
      guard words.count > arguments.count else { return nil }
      var command: [UInt8] = []
      command.writeCommand(words)
      return command
    case "SETEX" where arguments.count == 4, "PSETEX" where arguments.count == 4,
      "HMSET" where arguments.count >= 4:
      return isMarked(key) ? write("OK", key, arguments.copied) : nil
    case "HSET" where arguments.count >= 4:
      return isMarked(key) ? write("0", key, arguments.copied) : nil
    default: return nil
    }
  }

  /// Returns the command that was rewritten to this script call, or nil for any other command.
  func original(of call: RequestArguments) -> [UInt8]? {
    guard call.matches(0, "EVAL"), call.count >= 8, Self.isSettling(call[1]) else { return nil }
    let all = call.copied
    var command: [UInt8] = []
    if all[1] == Self.write {
      command.writeCommand([all[6], all[3]] + all[7...])
    } else {
      guard let count = call.integer(call.count - 2), count > 0, count < call.count - 6 else {
        return nil
      }
      command.writeCommand([all[call.count - 3]] + all[3..<3 + Int(count)])
    }
    return command
  }

  private func isMarked(_ key: UnsafeRawBufferPointer) -> Bool {
    tombstonePrefixes.contains { key.starts(with: $0) }
  }

  /// Returns the arguments of an unconditional `SET`, with a TTL added if needed. Returns nil for
  /// other options, because a client that sets a condition or uses GET needs the real reply.
  private func plainSet(
    _ arguments: RequestArguments, _ key: UnsafeRawBufferPointer
  ) -> [[UInt8]]? {
    var hasTime = false
    var index = 3
    while index < arguments.count {
      if arguments.matches(index, "KEEPTTL") {
        hasTime = true
        index += 1
      } else if arguments.matches(index, "EX") || arguments.matches(index, "PX")
        || arguments.matches(index, "EXAT") || arguments.matches(index, "PXAT")
      {
        hasTime = true
        index += 2
      } else {
        return nil
      }
    }
    let words = arguments.copied
    guard !hasTime, ttlPrefixes.contains(where: { key.starts(with: $0) }) else { return words }
    return words + [Array("EX".utf8), Array("\(ttlSeconds)".utf8)]
  }

  private func write(
    _ answer: String, _ key: UnsafeRawBufferPointer, _ words: [[UInt8]]
  ) -> [UInt8]? {
    guard words.count <= Self.argumentsMax else { return nil }
    var command: [UInt8] = []
    command.writeCommand(
      [
        Array("EVAL".utf8), Self.write, Array("2".utf8), Array(key), mark(of: Array(key)),
        Array(answer.utf8), words[0],
      ] + words[2...])
    return command
  }

  private func deletion(_ name: String, _ arguments: RequestArguments) -> [UInt8]? {
    let keys = (1..<arguments.count).map { Array(arguments[$0]) }
    let marks = keys.filter { key in tombstonePrefixes.contains { key.starts(with: $0) } }
      .map(mark(of:))
    guard !marks.isEmpty else { return nil }
    var command: [UInt8] = []
    command.writeCommand(
      [Array("EVAL".utf8), Self.deletion, Array("\(keys.count + marks.count)".utf8)] + keys + marks
        + [name, "\(keys.count)", "\(tombstoneSeconds * 1000)"].map { Array($0.utf8) })
    return command
  }
}
