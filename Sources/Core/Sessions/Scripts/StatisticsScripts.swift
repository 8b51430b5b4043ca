// SPDX-License-Identifier: Apache-2.0

enum StatisticsScript {
  /// Maximum users or addresses in a day's ranking of failed logins.
  static let rankedMax = 1000
  /// A user with at least this many sessions is recorded in `stats:crowded`.
  static let crowdedFrom = 100

  /// Records when sessions expire. `ARGV`: the current time, then each session's expiry and stored
  /// id, the latest expiry first. Times stay strings, because a numeric argument costs Redis twice
  /// as much. A named namespace is also recorded in `KEYS[2]`.
  ///
  /// The sessions exist, so it passes at `maxmemory`. It does nothing while Redis rejects all
  /// writes.
  static let activate = Script(
    "activate",
    """
    local call, key, now, expiry = redis.call, KEYS[1], ARGV[1], ARGV[2]
    if type(redis.pcall('ZREM', key, '')) == 'table' then return 1 end
    call('ZADD', key, unpack(ARGV, 2))

    """ + Fragment.lengthen("key", to: "expiry - now") + """
      local idEnd = -1
      if KEYS[2] then
        idEnd = ARGV[3]:find(' ', 1, true) - 1
        if call('ZADD', KEYS[2], 'GT', expiry, ARGV[3]:sub(idEnd + 2)) == 1 then
          local key = KEYS[2]
          \(Fragment.clear(atMost: 128))
        end
        \(Fragment.lengthen("KEYS[2]", to: "expiry - now"))
      end
      -- One session in sixteen removes expired entries, more than are added meanwhile.
      if ARGV[3]:byte(idEnd) % 16 < (#ARGV - 1) / 2 then

      """ + Fragment.clear(atMost: 128) + "end return 1")

  /// Counts the unexpired sessions.
  static let active = Script(
    "active", Fragment.clock + "return {'OK', call('ZCOUNT', key, now, '+inf')}")

  /// Records that the user `ARGV[1]` has `ARGV[2]` sessions, for operators to review.
  static let crowded = Script(
    "crowded",
    """
    local call, key = redis.call, KEYS[1]
    call('ZADD', key, ARGV[2], ARGV[1])
    -- Those who were noted long ago may have few by now: the set begins anew each day.
    if call('PTTL', key) < 0 then call('PEXPIRE', key, 86400000) end
    if call('ZCARD', key) > 10 then call('ZPOPMIN', key) end
    return {'OK'}
    """)

  /// Counts a login. A flood of invented names must neither fill memory nor displace real users. A
  /// known user (with sessions, an epoch, or a successful login on another retained day) is always
  /// counted by name. So are up to `most` other users who logged in, and half as many who only
  /// failed. The rest share one counter.
  ///
  /// `KEYS`: the day, and the result for a retry. Returns `MORE` if it needs to know whether the
  /// user logged in on another day.
  static let login = Script(
    "login",
    """
    local call, key, once = redis.call, unpack(KEYS)
    local user, outcome, most, kept, tomb, hasKeys, wasHere = unpack(ARGV)
    local done = call('GET', once)
    if done then return cmsgpack.unpack(done) end
    local counts = call('HMGET', key, 'ok:' .. user, 'fail:' .. user, 'strangers', 'newcomers')
    local strangers, newcomers = tonumber(counts[3]) or 0, tonumber(counts[4]) or 0
    -- What is no number is damaged, and begins anew.
    local function add(field, number)
      local count = redis.pcall('HINCRBY', key, field, number)
      if type(count) == 'table' then call('HSET', key, field, math.max(0, number)) end
    end
    local named = counts[1] or counts[2]
    if not named then
      if hasKeys == '0' and wasHere == '' then return {'MORE'} end
      if hasKeys == '1' or wasHere == '1' then
        named = true
      elseif outcome == 'ok' then
        named = newcomers < tonumber(most)
        if named then add('newcomers', 1) end
      else
        named = strangers < most / 2
        if named then add('strangers', 1) end
      end
      if named then add('users', 1) end
    elseif outcome == 'ok' and not counts[1] and strangers > 0 and wasHere ~= '1' then
      if wasHere == '' then return {'MORE'} end
      -- No stranger any more: only the first tries failed.
      add('strangers', -1)
      add('newcomers', 1)
    end
    add('total:' .. outcome, 1)
    add(named and outcome .. ':' .. user or 'rest:' .. outcome, 1)
    if call('PTTL', key) < 0 then call('PEXPIRE', key, kept) end
    counts = call('HMGET', key, 'ok:' .. user, 'fail:' .. user)
    local result = {'OK', tonumber(counts[1]) or 0, tonumber(counts[2]) or 0}
    call('SET', once, cmsgpack.pack(result), 'PX', tomb)
    return result
    """)

  /// Ranks users or addresses by failed logins. When the ranking is full, a new name replaces the
  /// lowest and inherits its count. Counts are thus upper bounds, and any name with more than 0.1%
  /// of all failures is present. `ARGV`: the name, and the ranking's TTL.
  static let rank = Script(
    "rank",
    """
    local call, key, name = redis.call, KEYS[1], ARGV[1]
    local size = redis.pcall('ZCARD', key)
    if type(size) == 'table' then call('DEL', key) size = 0 end
    if size >= \(rankedMax) and not call('ZSCORE', key, name) then
      call('ZADD', key, call('ZPOPMIN', key)[2], name)
    end
    call('ZINCRBY', key, 1, name)
    if call('PTTL', key) < 0 then call('PEXPIRE', key, ARGV[2]) end
    return {'OK'}
    """)
}
