// SPDX-License-Identifier: Apache-2.0

enum UserScript {
  /// Returns the epoch `KEYS[1]`, and extends it to outlast the new session. `ARGV`: an epoch for a
  /// user who has none, the session's lifetime, and whether to write even at `maxmemory`.
  static let epoch = Script(
    "epoch",
    """
    local call, key = redis.call, KEYS[1]
    if ARGV[3] == '1' and call('EXISTS', key) == 0 then call('DEL', key) end
    if call('EXISTS', key) == 0 then call('SET', key, ARGV[1], 'PX', ARGV[2]) end

    """ + Fragment.lengthen("key", to: "ARGV[2] + 0") + "return {'OK', call('GET', key)}")

  /// Adds a session to the index `KEYS[1]`; `KEYS[2]` is the epoch. `ARGV`: the entry, its
  /// deadline, an entry that does not count, an entry to remove, the user's limit, and a mode:
  /// `refuse` rejects a session over the limit, and `look` means that it was already added. Returns
  /// the number of other entries, the first ones if there are too many, and those that ``claim``
  /// has marked in `KEYS[3]`.
  ///
  /// With a seventh argument, the index contains attached keys (key format 1). Only the sessions
  /// among its first ``legacyEntriesMax`` entries count, because an unread entry must never cause
  /// an eviction.
  static let addToIndex = Script(
    "enrol",
    Fragment.clock + """
      local member, absolute, former, dropped, room, mode, skips = unpack(ARGV)
      -- First what a Redis allows whose memory is full: the session is there already.
      call('ZREM', key, dropped)

      """ + Fragment.clear(atMost: Fragment.pageEntries) + """
        local function has(other) return call('ZSCORE', key, other) and 1 or 0 end
        local count, page = call('ZCARD', key) - has(member) - has(former), \(Fragment.pageEntries)
        local function sessions()
          local all = call('ZRANGE', key, 0, \(legacyEntriesMax - 1), 'WITHSCORES')
          local found, others = {}, 0
          for i = 1, #all, 2 do
            if all[i]:sub(1, 1) ~= 'k' then
              found[#found + 1], found[#found + 2] = all[i], all[i + 1]
              if all[i] ~= member and all[i] ~= former then others = others + 1 end
            end
          end
          return found, others
        end
        if skips and count >= tonumber(room) then count = select(2, sessions()) end
        if mode == 'look' and has(member) == 0 then return {'OK', count} end
        local isFull = count >= tonumber(room) and not (mode == 'refuse' and has(member) == 1)
        local isRefused = isFull and mode == 'refuse'
        if not isRefused then
          call('ZADD', key, absolute, member)
          local left = math.max(1, absolute - now)

        """ + Fragment.lengthen("key", to: "left") + Fragment.lengthen("KEYS[2]", to: "left") + """
        end
        local last = count <= page and -1 or math.min(count - room + 5, page) - 1
        local first = isFull and (skips and sessions() or call('ZRANGE', key, 0, last, 'WITHSCORES'))
        if first and skips and last >= 0 then first = {unpack(first, 1, 2 * last + 2)} end
        return {isRefused and 'LIMIT' or 'OK', count, first or {},
          isFull and call('SMEMBERS', KEYS[3]) or {}}
        """)

  /// Bounds the one step that reads more than a page, for an index that contains attached keys.
  private static let legacyEntriesMax = 2000

  /// Marks entries in the set `KEYS[2]` for eviction by the entry `ARGV[1]`, unless that entry is
  /// marked or gone itself: two logins never evict each other. The entries stay in the index until
  /// their sessions are revoked, so the next login completes an interrupted eviction.
  static let claim = Script(
    "claim",
    """
    local call, index, marks = redis.call, unpack(KEYS)
    if not call('ZSCORE', index, ARGV[1]) or call('SISMEMBER', marks, ARGV[1]) == 1 then
      return {'NONE'}
    end
    -- After an SREM, Redis allows the SADD at maxmemory.
    call('SREM', marks, '')
    for _, member in ipairs(call('SMEMBERS', marks)) do
      if not call('ZSCORE', index, member) then call('SREM', marks, member) end
    end
    call('SADD', marks, unpack(ARGV, 2))
    call('PEXPIRE', marks, 60000)
    return {'OK'}
    """)

  /// Removes entries. `ARGV`: each entry, and the score that it must still have or an empty string.
  static let drop = Script(
    "drop",
    """
    for i = 1, #ARGV, 2 do
      if ARGV[i + 1] == '' or redis.call('ZSCORE', KEYS[1], ARGV[i]) == ARGV[i + 1] then
        redis.call('ZREM', KEYS[1], ARGV[i])
      end
    end
    return {'OK'}
    """)

  /// Returns a page of an index and the next cursor. `ARGV`: the first score, the number of entries
  /// with that score to skip, and the page size.
  static let page = Script(
    "page",
    """
    if redis.call('TYPE', KEYS[1]).ok ~= 'zset' then return {'OK', {}} end
    local last, same, count = ARGV[1], tonumber(ARGV[2]), tonumber(ARGV[3])
    local page = redis.call('ZRANGEBYSCORE', KEYS[1], last, '+inf', 'WITHSCORES', 'LIMIT', same,
      count)
    for i = 2, #page, 2 do
      if page[i] == last then same = same + 1 else last, same = page[i], 1 end
    end
    return {'OK', page, #page == 2 * count and last .. '-' .. string.format('%d', same)}
    """)

  /// Searches one page from the cursor `ARGV[2]` for the handle `ARGV[1]`. Returns the matching
  /// entry and the next cursor. The handles must equal those of ``IndexMember/handle(of:)``.
  static let find = Script(
    "find",
    """
    if redis.call('TYPE', KEYS[1]).ok ~= 'zset' then return {'OK', {}, '0'} end
    local cursor, page = unpack(redis.call('ZSCAN', KEYS[1], ARGV[2], 'COUNT', 250))
    for i = 1, #page, 2 do
      if redis.sha1hex(page[i]):sub(1, 24) == ARGV[1] then
        return {'OK', {page[i], page[i + 1]}, cursor}
      end
    end
    return {'OK', {}, cursor}
    """)

  /// Writes the logout marker, which the option `IFNOTREVOKED` checks.
  private static let setMarker =
    "call('SET', marker, '1', 'PX', '\(SessionKeys.markerMilliseconds)')"

  /// Replaces a user's epoch, which also revokes sessions that the index lacks. `KEYS`: the index,
  /// the epoch, the result for a retry, the logout marker. `ARGV`: the new epoch, the expected one
  /// or an empty string, the result's TTL, an entry that does not count and the event.
  /// Returns both epochs, the first entries, and the number of entries.
  static let logoutAll = Script(
    "logoutall",
    """
    local call, index, epoch, once, marker = redis.call, unpack(KEYS)
    local done = call('GET', once)
    if done then return cmsgpack.unpack(done) end
    local former = call('GET', epoch) or ''
    if ARGV[2] ~= '' and former ~= ARGV[2] then return {'CONFLICT'} end
    local result = {'OK', former, ARGV[1],
      call('ZRANGE', index, 0, \(Fragment.pageEntries - 1), 'WITHSCORES'),
      call('ZCARD', index) - (call('ZSCORE', index, ARGV[4]) and 1 or 0)}
    -- First what a Redis allows whose memory is full: behind it, everything is.
    call('DEL', once)
    -- Without an epoch no session of this user is accepted anyway.
    if former ~= '' then call('SET', epoch, ARGV[1], 'KEEPTTL') end
    \(setMarker)
    call('SET', once, cmsgpack.pack(result), 'PX', ARGV[3])
    \(Fragment.announce("ARGV[5]"))
    return result
    """)

  /// Replaces the global epoch and returns the former one. `KEYS`: the epoch, the result for a
  /// retry, the logout marker. `ARGV`: the new epoch, the result's TTL and the event.
  static let logoutEverybody = Script(
    "logouteverybody",
    """
    local call, epoch, once, marker = redis.call, unpack(KEYS)
    local former = call('GET', once)
    if former then return {'OK', former} end
    former = call('GET', epoch) or ''
    -- First what a Redis allows whose memory is full: behind it, everything is.
    call('DEL', once)
    call('SET', epoch, ARGV[1], 'PX', \(SessionKeys.lifetimeMillisecondsMax))
    \(setMarker)
    call('SET', once, former, 'PX', ARGV[2])
    \(Fragment.announce("ARGV[3]"))
    return {'OK', former}
    """)

  /// Writes the marker `KEYS[2]` of a pending logout, which a failover may have lost. `ARGV[1]` is
  /// the new epoch if the master may never have had the former one, `ARGV[3]`. If the marker was
  /// lost, it replaces any other epoch in `KEYS[1]`, to revoke the sessions that were imported in
  /// the meantime, and the event `ARGV[2]` is published.
  static let markAgain = Script(
    "markagain",
    """
    local call, epoch, marker = redis.call, unpack(KEYS)
    \(Fragment.allowingSet("marker"))
    if call('EXISTS', marker) == 0 and ARGV[1] ~= '' and call('GET', epoch) ~= ARGV[3] then
      call('SET', epoch, ARGV[1], 'XX', 'KEEPTTL')
      \(Fragment.announce("ARGV[2]"))
    end
    \(setMarker)
    return {'OK'}
    """)

  /// Repeats a logout on a master that may lack it: the epoch `ARGV[1]` becomes `ARGV[2]`. This
  /// also revokes sessions created in the meantime. Only for the global epoch can `ARGV[1]` be
  /// empty. `ARGV[3]` is a new TTL or empty, and `ARGV[4]` an optional event.
  static let logoutAgain = Script(
    "logoutagain",
    """
    local call, key = redis.call, KEYS[1]
    if (call('GET', key) or '') ~= ARGV[1] then return {'OK'} end
    local left = ARGV[3] ~= '' and ARGV[3] or math.max(1, call('PTTL', key))
    \(Fragment.allowingSet("key"))
    call('SET', key, ARGV[2], 'PX', left)
    \(Fragment.announce("ARGV[4]"))
    return {'OK'}
    """)

  /// No browser keeps a cookie for longer than 400 days (RFC 6265bis).
  static let attachedMilliseconds = 400 * 86_400_000

  /// Adds the entry `ARGV[1]` to a user's attached keys, whose limit is `ARGV[2]`. The entry stays
  /// while its key exists, however that key's expiry slides. Returns the excess and the oldest
  /// entries.
  static let attach = Script(
    "attach",
    Fragment.clock + """
      local kind = call('TYPE', key).ok
      local last = kind == 'zset' and call('ZRANGE', key, -1, -1)[1] or ''
      if kind ~= 'none' and not last:match('^k%d+:') then
        return redis.error_reply('ERR the key user:UID:keys holds application data; '
          .. 'set sessions.prefix or sessions.database to keep sessions separate')
      end
      call('ZADD', key, now, ARGV[1])
      call('PEXPIRE', key, \(attachedMilliseconds))
      local excess = call('ZCARD', key) - ARGV[2]
      return {'OK', excess,
        call('ZRANGE', key, 0, excess > 0 and \(Fragment.pageEntries - 1) or 9, 'WITHSCORES')}
      """)

  /// Stores an attached key's address and `META`, unless an application uses the same key name.
  static let describe = Script(
    "describe",
    """
    local kind = redis.call('TYPE', KEYS[1]).ok
    local field = kind == 'hash' and redis.call('HSCAN', KEYS[1], 0)[2][1]
    if kind ~= 'none' and (kind ~= 'hash' or field and not field:match('^k%d+:')) then
      return {'OK'}
    end
    redis.call('HSET', KEYS[1], ARGV[1], ARGV[2])
    redis.call('PEXPIRE', KEYS[1], \(attachedMilliseconds))
    return {'OK'}
    """)
}
