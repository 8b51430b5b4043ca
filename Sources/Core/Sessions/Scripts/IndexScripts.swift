// SPDX-License-Identifier: Apache-2.0

/// Scripts that keep a usable session in its user's index if a command is interrupted.
enum IndexScript {
  /// How long `SESSION.KILL` accepts a handle after its session was regenerated.
  private static let aliasMilliseconds = 3_600_000
  /// Covers the time between a reservation and the step that sets the session's deadline.
  private static let marginMilliseconds = 60_000

  /// Makes the entry `ARGV[1]` last for at least `ARGV[2]` ms. `KEYS`: the index and the epoch.
  static let reserve = Script(
    "reserve",
    Fragment.clock + """
      local score, left = call('ZSCORE', key, ARGV[1]), ARGV[2] + \(marginMilliseconds)
      -- An existing entry needs no memory. After a ZREM, Redis allows the ZADD at maxmemory.
      if score then call('ZREM', key, '') end
      if tonumber(score or 0) < now + left then call('ZADD', key, int(now + left), ARGV[1]) end

      """ + Fragment.lengthen("key", to: "left") + Fragment.lengthen("KEYS[2]", to: "left")
      + "return {'OK'}")

  /// Replaces the entry `ARGV[1]` with its successor `ARGV[2]`, and stores the successor under the
  /// old handle. `KEYS`: the index and that alias. If `ARGV[3]` is 0, it does nothing while Redis
  /// rejects all writes.
  static let rename = Script(
    "rename",
    """
    local call, key, old, new = redis.call, KEYS[1], ARGV[1], ARGV[2]
    -- After a ZREM, Redis allows the rest at maxmemory.
    if type((ARGV[3] == '1' and call or redis.pcall)('ZREM', key, '')) == 'table' then
      return {'OK'}
    end
    call('SET', KEYS[2], new, 'PX', \(aliasMilliseconds), 'NX')
    local score = call('ZSCORE', key, old)
    if score then
      call('ZADD', key, 'NX', score, new)
      call('ZREM', key, old)
    end
    return {'OK'}
    """)
}
