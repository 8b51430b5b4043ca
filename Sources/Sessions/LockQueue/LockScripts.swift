// SPDX-License-Identifier: Apache-2.0

/// What is done to locks in Redis. A lock's value is its token: `random:fencing number`, made here,
/// so that a script that is run again finds its own number. A freed lock leaves `freed:token` for
/// as long as a call may be repeated. The lock of a session that has another id now leaves
/// `moved-until:ms:key`: until then, who knows the old id alone means that one. Later, or after a
/// login at once, the old id frees and extends what is held, and takes nothing.
enum LockScript {
  /// The lock that a key stands for.
  private static let follow = """
    local key, passed, isLate = KEYS[1], {}, false
    local function follow()
      local value = redis.call('GET', key)
      while value and #passed < 8 do
        local till, next = value:match('^moved%-until:(%d+):(.*)$')
        -- As the version before wrote it, which may run at other hosts.
        next = next or value:match('^moved:(.*)$')
        if not next then break end
        local t = redis.call('TIME')
        isLate = isLate or till and tonumber(till) <= t[1] * 1000 + math.floor(t[2] / 1000)
        passed[#passed + 1] = key
        key = next
        value = redis.call('GET', key)
      end
      return value
    end
    -- The way to the lock lasts as long as the lock does.
    local function hold(ms)
      for _, old in ipairs(passed) do
        if redis.call('PTTL', old) < tonumber(ms) then redis.call('PEXPIRE', old, ms) end
      end
    end

    """

  /// Frees a lock, takes one, or hands one over, in one step.
  ///
  /// KEYS: the lock, the last fencing number. ARGV: the token to be freed or nothing (`random:`
  /// where its number is not known), the random part of the one to be put in its place or nothing,
  /// its time in ms, the least fencing number,
  /// the database of a driver's lock, and `wait` where the taker goes on waiting or `yield` where
  /// it also gives way to other hosts. Answers whether it freed, behind `OK`, with token, number
  /// and time left; `NONE`, with the holder's time left, and 1 where it gave way; or `MOVED` where
  /// the id is over and takes no lock.
  static let change = Script(
    "lock",
    follow + """
      if ARGV[5] ~= '' then redis.call('SELECT', ARGV[5]) end
      local held
      if ARGV[5] == '' then held = follow() else held = redis.call('GET', key) end
      local freed = 0
      if held and string.sub(held, 1, 6) == 'freed:' then
        if held == 'freed:' .. ARGV[1] then freed = 1 end
        held = false
      elseif held and ARGV[1] ~= '' and (held == ARGV[1]
          or ARGV[5] == '' and ARGV[1]:sub(-1) == ':' and held:sub(1, #ARGV[1]) == ARGV[1]) then
        freed = 1
        held = false
        -- This alone is allowed to a Redis whose memory is full; behind it, everything is.
        redis.call('DEL', key)
        if ARGV[5] == '' then redis.call('SET', key, 'freed:' .. ARGV[1], 'PX', 20000) end
      end
      if ARGV[2] == '' then return {'OK', freed} end
      if held then
        local own = ARGV[2] .. ':'
        if string.sub(held, 1, #own) ~= own then
          if isLate then return {'MOVED', freed} end
          if ARGV[6] ~= '' then redis.pcall('SET', key .. ':wanted', '', 'PX', 500) end
          return {'NONE', freed, redis.call('PTTL', key)}
        end
        if ARGV[1] ~= '' then freed = 1 end
        return {'OK', freed, held, tonumber(string.sub(held, #own + 1)), redis.call('PTTL', key)}
      end
      if isLate then return {'MOVED', freed} end
      if ARGV[6] == 'yield' and redis.call('DEL', key .. ':wanted') == 1 then
        return {'NONE', freed, 0, 1}
      end
      local time = redis.call('TIME')
      local number = time[1] * 1000000 + time[2]
      -- A number far ahead of the clock, or none at all, was not given here: the clock stands in for
      -- it.
      local most, last = number + 315360000000000, redis.pcall('GET', KEYS[2])
      for _, least in ipairs({(type(last) == 'string' and tonumber(last) or 0) + 1, tonumber(ARGV[4])}) do
        if least > number and least < most and least == math.floor(least) then number = least end
      end
      local text = string.format('%.0f', number)
      redis.call('SET', KEYS[2], text, 'PX', 2592000000)
      redis.call('SET', key, ARGV[2] .. ':' .. text, 'PX', ARGV[3])
      hold(ARGV[3])
      return {'OK', freed, ARGV[2] .. ':' .. text, number, tonumber(ARGV[3])}
      """)

  /// Holds a lock for longer. KEYS: the lock. ARGV: its token, the time in ms. Answers 1, or 0 if
  /// it is not held.
  static let extend = Script(
    "extend",
    follow + """
      if follow() ~= ARGV[1] then return {'OK', 0} end
      redis.call('PEXPIRE', key, ARGV[2])
      hold(ARGV[2])
      return {'OK', 1}
      """)
}
