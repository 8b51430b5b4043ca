// SPDX-License-Identifier: Apache-2.0

/// The steps of ``SessionAdoption``. `KEYS` begin with a session and its lock.
enum AdoptionScript {
  /// Claims a live session for the namespace `ARGV[3]`, and publishes the events that follow. The
  /// session keeps its data, but without a version, every other command sees a tombstone.
  ///
  /// Returns the time, the TTL, the fields, the lock and its TTL, also after an earlier claim.
  static let claim = Script(
    movable: "adoptclaim",
    Fragment.load + """
      if call('HGET', key, 'adopter') ~= ARGV[3] then
        \(Fragment.requireLive)
        -- After an HDEL, Redis allows the rest at maxmemory.
        call('HDEL', key, 'version')
        call('HSET', key, 'gone', 'regenerated', 'adopter', ARGV[3], 'claimed', int(s.version))
        \(Fragment.announce("ARGV[4]"))
        \(Fragment.announce("ARGV[5]"))
      end
      local names = {'claimed', 'data', 'size', 'idle', 'absolute', 'created', 'seen', 'user',
        'login', 'all', 'ip', 'meta', 'life', 'network', 'bits', 'mode', 'bind', 'fence',
        'epoch', 'coming', \(Fragment.nonceFields)}
      \(Fragment.readFields)
      return {'OK', now, call('PTTL', key), fields, call('GET', KEYS[2]), call('PTTL', KEYS[2])}
      """)

  /// Moves a session's creation time back to `ARGV[1]`, so that the session can be adopted.
  static let backdate = Script(
    movable: "adoptbackdate",
    """
    local call, key = redis.call, KEYS[1]
    if (tonumber(call('HGET', key, 'created')) or 0) > tonumber(ARGV[1]) then
      -- After an HDEL, Redis allows the rest at maxmemory.
      call('HDEL', key, 'created')
      call('HSET', key, 'created', ARGV[1])
    end
    return {'OK'}
    """)

  /// Replaces a claimed session with a tombstone, whose TTL is `ARGV[1]`.
  static let finish = Script(
    movable: "adoptfinish",
    "local call, key = redis.call, KEYS[1]\n" + Fragment.tombstone + """
      if call('HEXISTS', key, 'adopter') == 1 then bury('regenerated', ARGV[1], '') end
      return {'OK'}
      """)

  /// Writes the copy and the marker `KEYS[3]`, unless one of them exists. `ARGV`: the expiry, the
  /// lock and its TTL, then fields and values. Returns `TAKEN` if an earlier copy has ended.
  static let write = Script(
    movable: "adoptwrite",
    """
    local call, key, lock, marker = redis.call, unpack(KEYS)
    if call('EXISTS', key, marker) > 0 then
      return {call('HEXISTS', key, 'absolute') == 1 and 'OK' or 'TAKEN'}
    end
    \(Fragment.allowingSet("marker"))
    call('SET', marker, '', 'PX', '\(SessionKeys.markerMilliseconds)')
    call('HSET', key, unpack(ARGV, 4))
    call('PEXPIREAT', key, ARGV[1])
    if ARGV[2] ~= '' then call('SET', lock, ARGV[2], 'NX', 'PX', ARGV[3]) end
    return {'OK'}
    """)
}
