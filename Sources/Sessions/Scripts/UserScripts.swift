// SPDX-License-Identifier: Apache-2.0

/// The scripts about a user's sessions. `KEYS[1]` is the user's index, `ARGV[2]` the user,
/// `ARGV[3]` the database of sessions.
///
/// None looks at more than ``Fragment/pageEntries`` sessions, however many a user has.
enum UserScript {
  /// A page of the index, from a score on; `skip` entries of that score were seen. Behind the
  /// sessions come the frameworks' keys, of `KEYS[2]`.
  static let list = Script(
    "list",
    Fragment.clock + Fragment.load + Fragment.handle + Fragment.attached + """
      local home, from, skip, count = ARGV[3], ARGV[4], tonumber(ARGV[5]), tonumber(ARGV[6])
      local isAttached, rows = ARGV[7] == '1', {}
      local function add(member, score)
        if member:sub(1, 2) == 's:' then
          local key = p .. 'session:' .. member:sub(3)
          local s = load(key)
          if s and s.user == ARGV[2] then
            local more = redis.call('HMGET', key, 'ip', 'meta')
            rows[#rows + 1] = {handle(member), tonumber(s.created), tonumber(s.seen),
              redis.call('PTTL', key), more[1], more[2]}
          end
          return
        end
        local db, key = attached(member)
        local ttl = elsewhere(db, home, 'PTTL', key)
        if ttl == -2 then return end
        local about = redis.call('HGET', p .. 'user:' .. ARGV[2] .. ':about', member) or ''
        local ip, meta = about:match('^([^\\n]*)\\n(.*)$')
        rows[#rows + 1] = {handle(member), score, false, ttl,
          (ip or '') ~= '' and ip, (meta or '') ~= '' and meta}
      end
      -- Where the next page begins, and nil at the end; and how many entries there were.
      local function walk(index)
        local page = redis.call('ZRANGEBYSCORE', index, from, '+inf', 'WITHSCORES',
          'LIMIT', skip, count)
        local same, last = skip, from
        for i = 1, #page, 2 do
          if page[i + 1] == last then same = same + 1 else last, same = page[i + 1], 1 end
          add(page[i], index == KEYS[2] and tonumber(page[i + 1]))
        end
        return #page == 2 * count and last .. '-' .. string.format('%d', same), #page / 2
      end
      if not isAttached then
        local rest, seen = walk(KEYS[1])
        if rest then return {'OK', rest, rows} end
        from, skip, count = '-inf', 0, count - seen
      end
      local rest = walk(KEYS[2])
      return {'OK', rest and rest .. '-k' or '0', rows}
      """)

  /// Ends what one entry of an index stands for. Returns 1 if it lived.
  private static let finish = """
    local function finish(member, user, why, nonce, tomb, home, mark)
      local own = p .. 'user:' .. user
      redis.call('ZREM', own .. ':sessions', member)
      if member:sub(1, 2) ~= 's:' then
        redis.call('ZREM', own .. ':keys', member)
        redis.call('HDEL', own .. ':about', member)
        return erase(member, home, mark)
      end
      local h = member:sub(3)
      local s = load(p .. 'session:' .. h)
      if not s or s.user ~= user then return 0 end
      bury(h, s, why, tomb, nonce)
      return 1
    end

    """

  /// A page of a logout; needs ``finish``.
  private static let finishPage = """
    -- Ends the first entries of KEYS[1] but those that are spared. Adds them to a result of `OK`, how
    -- many lived, and how many entries are left.
    local function finishPage(result, spared, user, nonce, tomb, home, mark)
      local isPage = redis.call('ZCARD', KEYS[1]) <= \(Fragment.pageEntries)
      local last = isPage and -1 or \(Fragment.endedEntries - 1)
      for _, member in ipairs(redis.call('ZRANGE', KEYS[1], 0, last)) do
        if not spared[member] and finish(member, user, 'logout', nonce, tomb, home, mark) == 1 then
          result[2] = result[2] + 1
          result[#result + 1] = member
        end
      end
      result[3] = redis.call('ZCARD', KEYS[1])
      for member in pairs(spared) do
        if redis.call('ZSCORE', KEYS[1], member) then result[3] = result[3] - 1 end
      end
    end

    """

  /// By handle, through `KEYS[place]` from a cursor on, a page at a time. The answer is kept for a
  /// second run, which finds nothing any more.
  static let kill = Script(
    "kill",
    Fragment.clock + Fragment.load + Fragment.bury + Fragment.handle + Fragment.attached + finish
      + """
      local user, home, mark, wanted, nonce, tomb = ARGV[2], ARGV[3], ARGV[4], ARGV[5], ARGV[6], ARGV[7]
      local place, cursor = tonumber(ARGV[8]), ARGV[9]
      local once = p .. 'once:' .. nonce
      local done = redis.call('GET', once)
      if done then return {'OK', 1, done} end
      local page = redis.call('ZSCAN', KEYS[place], cursor, 'COUNT', 250)
      for i = 1, #page[2], 2 do
        local member = page[2][i]
        if handle(member) == wanted
            and finish(member, user, 'killed', nonce, tomb, home, mark) == 1 then
          redis.call('SET', once, member, 'PX', tomb)
          return {'OK', 1, member}
        end
      end
      if page[1] ~= '0' then return {'MORE', place, page[1]} end
      if place == 1 then return {'MORE', 2, '0'} end
      return {'OK', 0}
      """)

  /// The new epoch ends all sessions, also those that the index may have missed; it is the nonce.
  /// Of many only the first ones are told to have ended, and how many are left.
  static let logoutAll = Script(
    "logoutall",
    Fragment.clock + Fragment.load + Fragment.bury + Fragment.attached + finish
      + finishPage + """
        local user, home, mark, nonce, tomb = ARGV[2], ARGV[3], ARGV[4], ARGV[5], ARGV[6]
        local except, spared = ARGV[7], ARGV[8]
        local epoch, once = p .. 'user:' .. user .. ':epoch', p .. 'once:' .. nonce
        local done = redis.call('GET', once)
        if done then return cmsgpack.unpack(done) end
        local kept
        if except ~= '' then
          local s, sealed = load(p .. 'session:' .. except)
          if sealed then return {'MOVED', sealed} end
          kept = s and s.user == user and 's:' .. except
        end
        local result = {'OK', 0, 0, redis.call('GET', epoch) or '', redis.call('EXISTS', KEYS[2])}
        \(Fragment.despiteFullMemory)
        finishPage(result, {[spared] = true, [kept or ''] = true}, user, nonce, tomb, home, mark)
        -- Without an epoch no session of this user is accepted anyway.
        if result[4] ~= '' then redis.call('SET', epoch, nonce, 'KEEPTTL') end
        if kept then redis.call('HSET', p .. 'session:' .. except, 'epoch', nonce) end
        redis.call('SET', once, cmsgpack.pack(result), 'PX', tomb)
        return result
        """)

  /// Longer than any session may last from now on: a session lives at most ten years.
  static let globalEpochMilliseconds = bytes(ArgumentReader.secondsMax * 1000)

  /// The new epoch of all users, `KEYS[1]`, is the nonce. Answers how many sessions lived, and the
  /// former epoch.
  static let logoutEverybody = Script(
    "logouteverybody",
    Fragment.clock + """
      local nonce, once = ARGV[2], p .. 'once:' .. ARGV[2]
      local done = redis.call('GET', once)
      if done then return cmsgpack.unpack(done) end
      local result = {'OK', redis.call('ZCOUNT', KEYS[2], now, '+inf'), redis.call('GET', KEYS[1]) or ''}
      -- First what a Redis allows whose memory is full: behind it, everything is.
      redis.call('UNLINK', KEYS[2])
      redis.call('SET', KEYS[1], nonce, 'PX', ARGV[4])
      redis.call('SET', once, cmsgpack.pack(result), 'PX', ARGV[3])
      return result
      """)

  /// A page of the frameworks' keys: no epoch ends them.
  static let detachAll = Script(
    "detachall",
    Fragment.clock + Fragment.load + Fragment.bury + Fragment.attached + finish
      + finishPage + """
        local user, home, mark, nonce, tomb, spared = ARGV[2], ARGV[3], ARGV[4], ARGV[5], ARGV[6], ARGV[7]
        local once = p .. 'once:' .. nonce
        local done = redis.call('GET', once)
        if done then return cmsgpack.unpack(done) end
        local result = {'OK', 0, 0}
        finishPage(result, {[spared] = true}, user, nonce, tomb, home, mark)
        redis.call('SET', once, cmsgpack.pack(result), 'PX', tomb)
        return result
        """)

  /// A page of the index from a cursor on: how many sessions live, and the latest use; with the
  /// user's logins of today. With `drop` the entries of the dead go, and what is left of those that
  /// only an epoch ended.
  static let page = Script(
    "page",
    Fragment.clock + Fragment.load + Fragment.bury + Fragment.day + """
      local user, cursor, drop, tomb = ARGV[2], ARGV[4], ARGV[5] == '1', ARGV[6]
      local page = redis.call('ZSCAN', KEYS[1], cursor, 'COUNT',
        drop and \(Fragment.endedEntries) or \(Fragment.pageEntries))
      local count, seen = 0, 0
      for i = 1, #page[2], 2 do
        local member = page[2][i]
        if member:sub(1, 2) == 's:' then
          local h = member:sub(3)
          local key = p .. 'session:' .. h
          local s = load(key)
          if s and s.user == user then
            count = count + 1
            seen = math.max(seen, s.seen)
          elseif drop then
            redis.call('ZREM', KEYS[1], member)
            local was = not s and redis.pcall('HMGET', key, 'user', 'gone')
            if was and was[1] == user and not was[2] then bury(h, {}, 'logout', tomb, 'page') end
          end
        end
      end
      local logins = redis.call('HMGET', p .. 'stats:logins:' .. day(), 'ok:' .. user,
        'fail:' .. user)
      return {'OK', page[1], count, seen, tonumber(logins[1]) or 0, tonumber(logins[2]) or 0}
      """)

  /// What was ended, once more, on a master that may not have heard of it. With an epoch that is
  /// the former one there still, those that began meanwhile end too.
  static let retry = Script(
    "retry",
    Fragment.clock + Fragment.load + Fragment.bury + Fragment.attached + """
      local user, home, mark, tomb, former, current = ARGV[2], ARGV[3], ARGV[4], ARGV[5], ARGV[6], ARGV[7]
      local spared = ARGV[8]
      \(Fragment.despiteFullMemory)
      for i = 9, #ARGV do
        local member = ARGV[i]
        if member:sub(1, 2) == 's:' then
          local s = load(p .. 'session:' .. member:sub(3))
          if s then bury(member:sub(3), s, 'denied', tomb, 'retry') end
        else
          erase(member, home, mark)
        end
      end
      -- No user: the epoch of all of them, which may be the first one.
      if user == '' then
        local epoch = p .. 'sessions:epoch'
        if current ~= '' and (redis.call('GET', epoch) or '') == former then
          redis.call('SET', epoch, current, 'PX', \(String(decoding: globalEpochMilliseconds, as: UTF8.self)))
        end
        return {'OK'}
      end
      local epoch = p .. 'user:' .. user .. ':epoch'
      if former ~= '' and redis.call('GET', epoch) == former then
        local kept = spared ~= '' and load(p .. 'session:' .. spared)
        redis.call('SET', epoch, current, 'KEEPTTL')
        if kept and kept.user == user then
          redis.call('HSET', p .. 'session:' .. spared, 'epoch', current)
        end
      end
      return {'OK'}
      """)

  /// No browser keeps a cookie for longer than 400 days (RFC 6265bis).
  private static let attachedMilliseconds = 400 * 86_400_000

  /// `KEYS[1]` has the user's frameworks' keys. An entry stays for as long as the key is there,
  /// whatever slides its expiry.
  static let attach = Script(
    "attach",
    Fragment.clock + Fragment.attached + """
      local user, home, mark, member, ip, meta, most = ARGV[2], ARGV[3], ARGV[4], ARGV[5], ARGV[6],
        ARGV[7], tonumber(ARGV[8])
      local own = p .. 'user:' .. user
      local db, key = attached(member)
      if elsewhere(db, home, 'EXISTS', key) ~= 1 then return {'NONE'} end
      -- Those whose keys are gone, a few at a time: a login a day must not pile up. Of too many that
      -- live the oldest end.
      local excess = redis.call('ZCARD', KEYS[1]) - most
      if not redis.call('ZSCORE', KEYS[1], member) then excess = excess + 1 end
      local living = {}
      local function drop(other)
        redis.call('ZREM', KEYS[1], other)
        redis.call('HDEL', own .. ':about', other)
        excess = excess - 1
      end
      local last = excess > 0 and \(Fragment.pageEntries) or 10
      for _, other in ipairs(redis.call('ZRANGE', KEYS[1], 0, last - 1)) do
        local otherDB, otherKey = attached(other)
        if elsewhere(otherDB, home, 'EXISTS', otherKey) ~= 1 then
          drop(other)
        elseif other ~= member then
          living[#living + 1] = other
        end
      end
      for i = 1, math.min(excess, #living) do
        erase(living[i], home, mark)
        drop(living[i])
      end
      redis.call('ZREM', own .. ':sessions', member)
      redis.call('ZADD', KEYS[1], now, member)
      redis.call('PEXPIRE', KEYS[1], \(attachedMilliseconds))
      if ip ~= '' or meta ~= '' then
        redis.call('HSET', own .. ':about', member, ip .. '\\n' .. meta)
        redis.call('PEXPIRE', own .. ':about', \(attachedMilliseconds))
      end
      return {'OK'}
      """)
}
