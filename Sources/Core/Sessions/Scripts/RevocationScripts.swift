// SPDX-License-Identifier: Apache-2.0

/// Scripts for keys that a revocation finds by name, and that may belong to an application.
enum RevocationScript {
  /// Replaces a session with a tombstone unless it belongs to the global epoch `ARGV[1]` or
  /// `ARGV[2]`. `ARGV[3]` is the tombstone's lifetime. The key name comes from `SCAN`.
  static let purge = Script(
    "purge",
    "local call, key = redis.call, KEYS[1]\n" + Fragment.tombstone + """
      if not (\(Fragment.isSession)) then return {'OK'} end
      local epoch = call('HGET', key, 'all')
      if epoch ~= ARGV[1] and epoch ~= ARGV[2] then bury('logout', ARGV[3], '') end
      return {'OK'}
      """)

  /// Publishes the event `ARGV[1]` on the shard that has `KEYS[1]`.
  static let announce = Script("announce", Fragment.announce("ARGV[1]") + " return {'OK'}")

  /// Increments a counter that expires after `ARGV[1]` ms, and returns it.
  static let count = Script(
    "count",
    """
    local call, key = redis.call, KEYS[1]
    local count = (tonumber(call('GET', key)) or 0) + 1
    \(Fragment.allowingSet("key"))
    call('SET', key, count, 'PX', ARGV[1])
    return {'OK', count}
    """)

  /// Returns a page of an attached-key index from the score bound `ARGV[1]`, and the next page's
  /// bound if there may be one. A key of another type counts as empty.
  ///
  /// A page includes all entries with its last score. Unlike a rank or a `ZSCAN` cursor, the bound
  /// therefore stays valid when entries are removed or the key moves to another node.
  static let attached = Script(
    "attached",
    """
    local call, key = redis.call, KEYS[1]
    if call('TYPE', key).ok ~= 'zset' then return {'OK', {}} end
    local last = call('ZRANGEBYSCORE', key, ARGV[1], '+inf', 'WITHSCORES',
      'LIMIT', \(Fragment.pageEntries - 1), 1)[2]
    return {'OK', call('ZRANGEBYSCORE', key, ARGV[1], last or '+inf', 'WITHSCORES'),
      last and '(' .. last}
    """)
}

extension Fragment {
  /// Whether `key` holds a native session, as opposed to a tombstone or an application's data.
  static let isSession = """
    call('TYPE', key).ok == 'hash' and call('HEXISTS', key, 'absolute')
      + call('HEXISTS', key, 'idle') + call('HEXISTS', key, 'seen') == 3
    """
}
