// SPDX-License-Identifier: Apache-2.0

/// The steps that move a session to a new id, which is in another hash slot. `KEYS` are a session
/// and its lock.
enum RegenerationScript {
  /// Defines `stamp`, a hash that changes with everything but the session's expiry. The nonces
  /// distinguish two writes that got the same version on different masters.
  private static let stamp = """
    local function stamp()
      local all = call('HMGET', key, 'version', 'gone', 'idle', 'absolute', 'created', 'epoch',
        'coming', 'network', 'bits', 'mode', 'meta', 'fence', \(Fragment.nonceFields))
      all[1], all[#all + 1] = tonumber(all[1]) or false, call('GET', KEYS[2])
      return redis.sha1hex(cmsgpack.pack(all))
    end

    """

  /// Reads the session and its lock for ``SessionCopy``. `ARGV`: the epochs, the client's address,
  /// the required version and token, and whether to freeze the session briefly.
  static let read = Script(
    "read",
    Fragment.load + Fragment.bound + stamp + Fragment.requireLive + """
      local address, expected, token, freezes = unpack(ARGV, 3)
      if address ~= '' and s.mode == 'ENFORCE' and not bound(s, address) then
        return {'MISMATCH'}
      end
      local lock, version = call('GET', KEYS[2]), tonumber(s.version)
      if token ~= '' and lock ~= token then return {'LOCKLOST'} end
      \(Fragment.requireVersion)
      if freezes == '1' then
        call('HDEL', key, '')
        call('HSET', key, 'frozen', int(now + \(Fragment.frozenMilliseconds)),
          'version', string.format('00%.0f', version))
      end
      local names = {'data', 'size', 'version', 'created', 'user', 'login', 'epoch', 'coming',
        'before', 'all', 'ip', 'meta', 'life', 'network', 'bits', 'mode', 'bind', 'fence', 'writes',
        'w0', 'w1', 'w2', 'w3', 'w4', 'w5', 'w6', 'w7'}
      \(Fragment.readFields)
      return {'OK', now, stamp(), fields, version, tonumber(s.idle), tonumber(s.absolute),
        number(call('HGET', key, 'life')) or s.absolute - s.created, lock, call('PTTL', KEYS[2])}
      """)

  /// Writes the copy under the new id. `ARGV`: whether clients may already know that id, the
  /// expiry, the lock and its TTL, then fields and values.
  static let copy = Script(
    "copy",
    """
    local call, key = redis.call, KEYS[1]
    if ARGV[1] == '1' and call('EXISTS', key) == 1 then return {'OK'} end
    -- First what a Redis allows whose memory is full: behind it, everything is.
    call('DEL', key, KEYS[2])
    call('HSET', key, unpack(ARGV, 5))
    call('PEXPIREAT', key, ARGV[2])
    if ARGV[3] ~= '' then call('SET', KEYS[2], ARGV[3], 'PX', ARGV[4]) end
    return {'OK'}
    """)

  /// ``copy`` for an id that the application chose. `ARGV` begins with ``GivenID/nextClaim()``.
  /// Returns `TAKEN` if the id is or was another session's. Otherwise returns the copy's stamp,
  /// after `CONFLICT` if another run of the command has changed the copy.
  static let claim = Script(
    "claimid",
    "local call, key = redis.call, KEYS[1]\n" + stamp + """
      local made, draft, expected, mayBeKnown, expiry, lock, lockLeft = unpack(ARGV, 1, 7)
      if call('EXISTS', key) == 1 then
        local was = call('HMGET', key, 'made', 'draft', 'gone')
        if was[1] ~= made then return {'TAKEN'} end
        if mayBeKnown == '1' or was[2] == draft then return {'OK', stamp()} end
        if was[3] then return {'TAKEN'} end
        if stamp() ~= expected then return {'CONFLICT', stamp()} end
        call('DEL', KEYS[2])
      elseif (call('GET', KEYS[2]) or ''):match('^moved') then
        return {'TAKEN'}
      end
      -- After a DEL, Redis allows the rest at maxmemory.
      call('DEL', key)
      call('HSET', key, 'made', made, 'draft', draft, unpack(ARGV, 8))
      -- A host may have cached an expired session with this id: see the script `write`.
      call('HSET', key, 'version', string.format('00%.0f', call('HGET', key, 'version')))
      call('PEXPIREAT', key, expiry)
      if lock ~= '' then call('SET', KEYS[2], lock, 'PX', lockLeft) end
      return {'OK', stamp()}
      """)

  /// Deletes a copy and its lock if the run `ARGV[1]` was the last to ``claim`` it. Returns `TAKEN`
  /// if the key holds anything else.
  static let release = Script(
    "releaseid",
    """
    local call, key = redis.call, KEYS[1]
    local writer = (call('HGET', key, 'draft') or ''):match('^%x+')
    if writer == ARGV[1] then call('DEL', key, KEYS[2]) end
    return {call('EXISTS', key) == 0 and 'OK' or 'TAKEN'}
    """)

  /// Retires the old id if the copy is still current. The first commit wins, and the tombstone
  /// keeps its nonce. The old lock redirects to the new one for as long as it may be used.
  ///
  /// `ARGV`: the nonce, the stamp, the copied lock's expiry, the sealed successor, the grace
  /// period, the tombstone's TTL, the new lock, the new index entry if the user stays the same,
  /// and the event.
  static let commit = Script(
    "commit",
    Fragment.clock + Fragment.tombstone + stamp + """
      local nonce, expected, lockEnds, sealed, grace, tomb, newLock, entry, event = unpack(ARGV)
      if call('HGET', key, 'nonce') == nonce then return {'OK'} end
      local left = call('PTTL', KEYS[2])
      -- Two looks at the same lock may be a millisecond apart.
      if stamp() ~= expected or left > 0 and now + left > lockEnds + 2 then return {'CONFLICT'} end
      bury('regenerated', int(math.max(tomb, grace)), nonce)
      if entry ~= '' then call('HSET', key, 'next', entry) end
      call('HSET', key, 'grace', grace, 'replaced', int(now))
      if grace ~= '0' then call('HSET', key, 'sealed', sealed, 'until', int(now + grace)) end
      call('SET', KEYS[2], string.format('moved-until:%.0f:', now + grace) .. newLock,
        'PX', int(math.max(left, grace, tomb)))
      \(Fragment.announce("event"))
      return {'OK'}
      """)
}
