// SPDX-License-Identifier: Apache-2.0

/// Scripts for data in key format 1, which keeps attached keys in the user's session index and
/// leaves a lock under the id it was taken with.
enum LegacyScript {
  private static let scanSource = """
    local call, key = redis.call, KEYS[1]
    local first = call('TYPE', key).ok == 'zset' and call('ZRANGE', key, 0, 0)[1] or ''
    if not (first:match('^s:') or first:match('^k%d+:')) then return {'OK', {}, '0'} end
    local cursor, page = unpack(call('ZSCAN', key, ARGV[1], 'MATCH', ARGV[2], 'COUNT', 250))
    return {'OK', page, cursor}
    """

  /// Scans an index from the cursor `ARGV[1]` for entries that match `ARGV[2]`. Returns the entries
  /// and the next cursor. An application's key of the same name counts as empty.
  static let scan = Script(movable: "scanindex", scanSource)

  /// ``scan`` for a key name that came from Redis and must not be translated.
  static let scanExactKey = Script("scanindex", scanSource)

  /// Adds an attached key to the session index while that index has key format 1, because daemons
  /// of that format look nowhere else. Otherwise removes it from the index.
  ///
  /// `ARGV`: the entry, its lifetime in ms, the name of the index in key format 2.
  static let mirror = Script(
    movable: "mirror",
    Fragment.clock + """
      if key == ARGV[3] then call('ZREM', key, ARGV[1]) return {'OK'} end

      """ + Fragment.clear(atMost: Fragment.pageEntries) + """
        call('ZADD', key, now + ARGV[2], ARGV[1])

        """ + Fragment.lengthen("key", to: "ARGV[2] + 0") + "return {'OK'}")

  /// Returns when the lock expires, by Redis' clock, if the token `ARGV[1]` holds it.
  static let lockExpiry = Script(
    movable: "lockexpiry",
    Fragment.clock
      + "return call('GET', key) == ARGV[1] and {'OK', now + call('PTTL', key)} or {'NONE'}")
}
