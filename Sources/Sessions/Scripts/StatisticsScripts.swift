// SPDX-License-Identifier: Apache-2.0

/// The scripts about statistics, and about keys without TTL.
enum StatisticsScript {
  /// So many users and addresses of failed logins are kept a day.
  static let rankedMax = 1000

  /// The first ones of both rankings, with their numbers.
  static let failures = Script(
    "failures",
    """
    local function top(key) return redis.call('ZREVRANGE', key, 0, ARGV[2] - 1, 'WITHSCORES') end
    return {'OK', top(KEYS[1]), top(KEYS[2])}
    """)

  /// Counts a login of today by Redis' clock. A flood of made-up names must neither fill the memory
  /// nor take the places of users that there are. So one who is known (with sessions, an epoch, or
  /// a good login on another kept day) is always counted by name; of others, at most `most` who
  /// logged in, and half as many whose logins have only failed. The rest are counted as one.
  static let login = Script(
    "login",
    Fragment.clock + Fragment.day + """
      local user, outcome, nonce, most = ARGV[2], ARGV[3], ARGV[4], tonumber(ARGV[5])
      local once = p .. 'once:' .. nonce
      local done = redis.call('GET', once)
      if done then return cmsgpack.unpack(done) end
      local key = p .. 'stats:logins:' .. day()
      local counts = redis.call('HMGET', key, 'ok:' .. user, 'fail:' .. user, 'strangers',
        'newcomers')
      local strangers, newcomers = tonumber(counts[3]) or 0, tonumber(counts[4]) or 0
      -- What is no number is damaged, and begins anew.
      local function add(field, number)
        local count = redis.pcall('HINCRBY', key, field, number)
        if type(count) == 'table' then redis.call('HSET', key, field, math.max(0, number)) end
      end
      local function wasHere()
        for back = 1, math.min(ARGV[6] / 86400000, 31) do
          local other = p .. 'stats:logins:' .. day(back)
          if redis.call('HEXISTS', other, 'ok:' .. user) == 1 then return true end
        end
      end
      local named = counts[1] or counts[2]
      if not named then
        local own = p .. 'user:' .. user
        if redis.call('EXISTS', own .. ':sessions', own .. ':epoch') > 0 or wasHere() then
          named = true
        elseif outcome == 'ok' then
          named = newcomers < most
          if named then add('newcomers', 1) end
        else
          named = strangers < most / 2
          if named then add('strangers', 1) end
        end
        if named then add('users', 1) end
      elseif outcome == 'ok' and not counts[1] and strangers > 0 and not wasHere() then
        -- No stranger any more: only the first tries failed.
        add('strangers', -1)
        add('newcomers', 1)
      end
      add('total:' .. outcome, 1)
      add(named and outcome .. ':' .. user or 'rest:' .. outcome, 1)
      if redis.call('PTTL', key) < 0 then redis.call('PEXPIRE', key, ARGV[6]) end
      -- Who fails most, and from where. Of very many the rarest makes room and leaves its count to the
      -- next: whoever has more than a thousandth of all failures is there, with at most so many.
      local function rank(kind, name)
        local top = p .. 'stats:failures:' .. kind .. ':' .. day()
        local size = redis.pcall('ZCARD', top)
        if type(size) == 'table' then redis.call('DEL', top) size = 0 end
        if size >= \(rankedMax) and not redis.call('ZSCORE', top, name) then
          redis.call('ZADD', top, redis.call('ZPOPMIN', top)[2], name)
        end
        redis.call('ZINCRBY', top, 1, name)
        if redis.call('PTTL', top) < 0 then redis.call('PEXPIRE', top, ARGV[6]) end
      end
      if outcome == 'fail' then
        rank('users', user)
        if ARGV[8] ~= '' then rank('addresses', ARGV[8]) end
      end
      counts = redis.call('HMGET', key, 'ok:' .. user, 'fail:' .. user)
      local result = {'OK', tonumber(counts[1]) or 0, tonumber(counts[2]) or 0}
      redis.call('SET', once, cmsgpack.pack(result), 'PX', ARGV[7])
      return result
      """)

  /// Each key's totals; `ARGV[2]`, where given, is a user whose counts are wanted instead.
  static let logins = Script(
    "logins",
    """
    local result = {'OK'}
    for i, key in ipairs(KEYS) do
      local ok, fail, third = 'total:ok', 'total:fail', 'users'
      if ARGV[2] then ok, fail = 'ok:' .. ARGV[2], 'fail:' .. ARGV[2] end
      local counts = redis.call('HMGET', key, ok, fail, third)
      for j = 1, 3 do result[#result + 1] = tonumber(counts[j]) or 0 end
    end
    return result
    """)

  /// Members whose expiry is still to come; and how many sessions the user has who has most, of
  /// those that ``Fragment/enrol`` has noted.
  static let active = Script(
    "active",
    Fragment.clock + """
      local most = 0
      for _, user in ipairs(redis.call('ZRANGE', p .. 'stats:crowded', 0, -1)) do
        local count = redis.pcall('ZCARD', p .. 'user:' .. user .. ':sessions')
        if type(count) == 'number' then most = math.max(most, count) end
      end
      return {'OK', redis.call('ZCOUNT', KEYS[1], now, '+inf'), most}
      """)

  /// How long each living session has been in use.
  static let durations = Script(
    "durations",
    Fragment.clock + Fragment.load + """
      local result = {'OK'}
      for _, key in ipairs(KEYS) do
        local s = redis.call('TYPE', key).ok == 'hash' and load(key)
        if s then result[#result + 1] = math.max(0, s.seen - s.created) end
      end
      return result
      """)

  /// `ARGV[1]` is another database than that of sessions, or empty.
  private static let select = "if ARGV[1] ~= '' then redis.call('SELECT', ARGV[1]) end\n"

  /// A batch of the keys of another database: a cursor, a pattern and a count.
  static let scan = Script(
    "scan", select + "return redis.call('SCAN', ARGV[2], 'MATCH', ARGV[3], 'COUNT', ARGV[4])")

  /// The places of keys that have no TTL.
  static let lasting = Script(
    "lasting",
    select + """
      local result = {'OK'}
      for i, key in ipairs(KEYS) do
        if redis.call('PTTL', key) == -1 then result[#result + 1] = i end
      end
      return result
      """)

  /// Gives them one, or removes them: those that still have none.
  static let mend = Script(
    "mend",
    select + """
      for _, key in ipairs(KEYS) do
        if redis.call('PTTL', key) == -1 then
          if ARGV[2] == '' then redis.call('UNLINK', key) else redis.call('PEXPIRE', key, ARGV[2]) end
        end
      end
      return {'OK'}
      """)
}
