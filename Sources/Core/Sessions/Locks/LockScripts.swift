// SPDX-License-Identifier: Apache-2.0

/// Scripts for locks. A lock's value is its token, `random:fencing number`, so that a retry finds
/// its own number. A released lock leaves `freed:token` for as long as a call may be retried.
///
/// A regenerated session's lock leaves the redirect `moved-until:ms:key`. Until that time, the old
/// id stands for the new lock. Afterwards, or immediately after a login, it can only release and
/// extend.
enum LockScript {
  /// Reads the lock into `held`. For a redirect, returns `MORE`, the target, and whether the old id
  /// has expired. The redirect is extended to outlast a lock with the TTL `ms`.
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

  /// Covers the delay until the redirect's target is acquired.
  private static let marginMilliseconds = 20_000

  /// Whether a lock's value is a holder's token.
  static func isHeld(_ value: [UInt8]?) -> Bool {
    value.map { !$0.starts(with: "freed:".utf8) && !$0.starts(with: "moved".utf8) } ?? false
  }

  /// Releases a lock that is known to be held. Both parameters are Lua expressions.
  static func freeing(_ key: String, token: String) -> String {
    Fragment.overwrite(key, with: "'freed:' .. \(token)", milliseconds: "'20000'")
  }

  /// Releases, acquires or hands over a lock atomically.
  ///
  /// `KEYS`: the lock, the marker of another waiting host, the session. `ARGV`: the token to
  /// release, if any (`random:` if its number is unknown); the random part of the new token, if
  /// any; its TTL in ms; the minimum fencing number; `wait` if the client keeps waiting, or `yield`
  /// if it also yields to other hosts; whether it came through an expired id.
  ///
  /// Returns a status and whether it released a lock. `OK` adds the token, number and TTL, and for
  /// a new grant the session's version. `NONE` adds the holder's TTL, 1 if it yielded, and the
  /// holder's token. `MOVED` means that the id has expired.
  static let change = Script(
    "lock",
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
        \(freeing("key", token: "token"))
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
        return {'NONE', freed, call('PTTL', key), 0, held}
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
      -- Some drivers lock even to read, so this must work at maxmemory.
      \(Fragment.overwrite("key", with: "own .. text", milliseconds: "ms"))
      if found[1] then call('HSET', session, 'fence', text) end
      return {'OK', freed, own .. text, number, tonumber(ms), tonumber(found[1])}
      """)

  /// Extends the lock `KEYS[1]`. `ARGV`: its token, the TTL in ms. Returns 1, or 0 if it is not
  /// held.
  static let extend = Script(
    "extend",
    "local call, key, ms = redis.call, KEYS[1], ARGV[2]\n" + follow + """
      if held ~= ARGV[1] then return {'OK', 0} end
      call('PEXPIRE', key, ms)
      return {'OK', 1}
      """)

  /// Releases a framework driver's lock. `ARGV`: its database, its token.
  static let release = Script(
    "release",
    Fragment.select + "return {'OK', call('GET', key) == ARGV[2] and call('DEL', key) or 0}")
}
