// SPDX-License-Identifier: Apache-2.0

/// What is done to locks in Redis. A lock's value is its token: `random:fencing number`, made here,
/// so that a script that is run again finds its own number. A freed lock leaves `freed:token` for
/// as long as a call may be repeated. The lock of a session that has another id now leaves
/// `moved-until:ms:key`: until then, who knows the old id alone means that one. Later, or after a
/// login at once, the old id frees and extends what is held, and takes nothing.
enum LockScript {
  /// Reads the lock, `held`. Where the key leads to another lock, answers `MORE`, its name, and
  /// whether the old id is late. The way to a lock lasts as long as the lock may: `ms`.
  private static let follow = """
    local held = call('GET', key)
    local till, next = (held or ''):match('^moved%-until:(%d+):(.*)$')
    -- As the version before wrote it, which may run at other hosts.
    next = next or (held or ''):match('^moved:(.*)$')
    if next then
      if call('PTTL', key) < ms + \(marginMilliseconds) then
        call('PEXPIRE', key, string.format('%d', ms + \(marginMilliseconds)))
      end
      local t = call('TIME')
      return {'MORE', next, till and tonumber(till) <= t[1] * 1000 + math.floor(t[2] / 1000)}
    end

    """

  /// The lock at the end of the way is taken a little later.
  private static let marginMilliseconds = 20_000

  /// Frees a lock, takes one, or hands one over, in one step.
  ///
  /// KEYS: the lock, the mark of another host that waits, the session. ARGV: the token to be freed
  /// or nothing (`random:` where its number is not known), the random part of the one to be put in
  /// its place or nothing, its time in ms, the least fencing number, `wait` where the taker goes on
  /// waiting or `yield` where it also gives way to other hosts, and whether it has come by an id
  /// that is over. Answers whether it freed, behind `OK`, with token, number and time left; `NONE`,
  /// with the holder's time left, and 1 where it gave way; or `MOVED` where the id is over.
  static let change = Script(
    movable: "lock",
    """
    local call, key, wanted, session = redis.call, unpack(KEYS)
    local token, secret, ms, least, waits, isLate = unpack(ARGV)

    """ + follow + """
      local freed, last = 0, (held or ''):match(':(%d+)$')
      if held and held:sub(1, 6) == 'freed:' then
        if held == 'freed:' .. token then freed = 1 end
        held = false
      elseif held and token ~= ''
          and (held == token or token:sub(-1) == ':' and held:sub(1, #token) == token) then
        freed = 1
        held = false
        -- This alone is allowed to a Redis whose memory is full; behind it, everything is.
        call('DEL', key)
        call('SET', key, 'freed:' .. token, 'PX', 20000)
      end
      if secret == '' then return {'OK', freed} end
      local own = secret .. ':'
      if held and held:sub(1, #own) == own then
        if token ~= '' then freed = 1 end
        return {'OK', freed, held, tonumber(held:sub(#own + 1)), call('PTTL', key)}
      end
      if isLate == '1' then return {'MOVED', freed} end
      if held then
        if waits ~= '' then redis.pcall('SET', wanted, '', 'PX', 500) end
        return {'NONE', freed, call('PTTL', key)}
      end
      if waits == 'yield' and call('DEL', wanted) == 1 then return {'NONE', freed, 0, 1} end
      local time, found = call('TIME'), redis.pcall('HMGET', session, 'version', 'fence', 'frozen')
      local number = time[1] * 1000000 + time[2]
      local s, now = {frozen = found[3]}, number / 1000
      if \(Fragment.isFrozen) then return {'NONE', freed, 2} end
      -- A number far ahead of the clock, or none at all, was not given here: the clock stands in
      -- for it.
      local most = number + 315360000000000
      for _, floor in ipairs({(tonumber(found[2]) or 0) + 1, (tonumber(last) or 0) + 1, least + 0}) do
        if floor > number and floor < most and floor == math.floor(floor) then number = floor end
      end
      local text = string.format('%.0f', number)
      -- After a DEL, Redis allows the SET at maxmemory. Some drivers lock even to read.
      call('DEL', key)
      call('SET', key, own .. text, 'PX', ms)
      if found[1] then call('HSET', session, 'fence', text) end
      return {'OK', freed, own .. text, number, tonumber(ms)}
      """)

  /// Holds a lock for longer. KEYS: the lock. ARGV: its token, the time in ms. Answers 1, or 0 if
  /// it is not held.
  static let extend = Script(
    movable: "extend",
    "local call, key, ms = redis.call, KEYS[1], ARGV[2]\n" + follow + """
      if held ~= ARGV[1] then return {'OK', 0} end
      call('PEXPIRE', key, ms)
      return {'OK', 1}
      """)

  /// Frees the lock of a framework's driver. ARGV: its database, its token.
  static let release = Script(
    "release",
    Fragment.select + "return {'OK', call('GET', key) == ARGV[2] and call('DEL', key) or 0}")
}
