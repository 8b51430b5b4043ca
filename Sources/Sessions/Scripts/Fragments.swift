// SPDX-License-Identifier: Apache-2.0

/// Pieces that scripts are put together from. `ARGV[1]` is the prefix of all keys everywhere.
///
/// They run on Redis 6.2 and later, where effects are replicated and not scripts; so they may read
/// the clock and then write. They build keys that were not passed (a user's, an evicted session's),
/// which a Redis that is no cluster allows.
enum Fragment {
  /// Redis' own clock in ms.
  static let clock = """
    local p, t = ARGV[1], redis.call('TIME')
    local now = t[1] * 1000 + math.floor(t[2] / 1000)

    """

  /// Keys' lifetimes only ever grow here: what the longest-lived entry needs, and a twentieth more,
  /// so that the next ones need not write it again.
  static let extend = "local function extend(key, ms)\n" + lengthen("key", to: "ms") + "end\n"

  /// The same without a function, where a script does it once. Both are names in the script.
  static func lengthen(_ key: String, to milliseconds: String) -> String {
    """
    if redis.call('PTTL', \(key)) < \(milliseconds) then
      redis.call('PEXPIRE', \(key), string.format('%d', \(milliseconds) * 1.05))
    end

    """
  }

  /// A session's fields.
  static let load = """
    local names = {'gone', 'version', 'idle', 'absolute', 'created', 'seen', 'user', 'epoch', 'all',
      'network', 'bits', 'mode', 'sealed', 'until'}
    -- The epoch of all users: false as long as nobody ended all sessions.
    local global = redis.pcall('GET', p .. 'sessions:epoch')
    if type(global) ~= 'string' then global = false end
    -- The fields of a session that lives; or nil, and within a regenerated one's grace the sealed
    -- successor. Another epoch of its user, or none, means that the user was logged out everywhere.
    -- What is damaged, by an app that wrote to the key itself, is no session, and no error: others are
    -- looked at in the same step.
    local function number(text)
      local value = text and tonumber(text)
      return value and value >= 0 and value <= 9007199254740992 and value % 1 == 0 and value
    end
    local function load(key)
      -- The one session of a command says itself what is wrong with its key.
      local ask = key == KEYS[1] and redis.call or redis.pcall
      local values, s = ask('HMGET', key, unpack(names)), {}
      if values.err then return nil end
      for i, name in ipairs(names) do s[name] = values[i] end
      if s.gone then
        -- No longer than was asked for, though the clock went back.
        local left = (number(s['until']) or 0) - now
        if s.sealed and left > 0 and left <= (number(redis.call('HGET', key, 'grace')) or 0) then
          return nil, s.sealed
        end
        return nil
      end
      if not (number(s.version) and number(s.created) and number(s.seen))
        or (number(s.idle) or 0) == 0 or (number(s.absolute) or 0) <= now then return nil end
      if global and s.all ~= global then return nil end
      if s.user and redis.pcall('GET', p .. 'user:' .. s.user .. ':epoch') ~= (s.epoch or '') then
        return nil
      end
      return s
    end

    """

  /// A Redis whose memory is full refuses a script's writes, but not behind one that only frees. So
  /// whoever is logged in stays so, and can log out.
  static let despiteFullMemory = "redis.call('UNLINK', p .. 'once:')"

  /// Sliding; needs ``extend``.
  static let touch = """
    -- Drops what is over, a few at a time, so that no call has to clear up after a quiet night.
    local function clear(key, most)
      local old = redis.call('ZRANGEBYSCORE', key, '-inf', now, 'LIMIT', 0, most)
      if #old > 0 then redis.call('ZREM', key, unpack(old)) end
    end
    local function activate(h, expiry)
      local key = p .. 'sessions:active'
      clear(key, 8)
      redis.call('ZADD', key, expiry, h)
      extend(key, expiry - now)
    end
    -- Slides the expiry, capped by the absolute deadline; the write is spared while less than
    -- `percent` of the idle time has passed (0: never). A session that was seen in the future was
    -- so by a clock that is no longer in use. `ip` is noted, where given, if it slides. Returns the
    -- ttl in ms, and if it slid.
    local function touch(key, h, s, percent, ip)
      local unseen = now - s.seen
      if percent > 0 and unseen >= 0 and unseen < s.idle * percent / 100 then
        return redis.call('PTTL', key), false
      end
      local left = math.min(s.idle, s.absolute - now)
      \(despiteFullMemory)
      redis.call('HSET', key, 'seen', now)
      if (ip or '') ~= '' then redis.call('HSET', key, 'ip', ip) end
      -- Last: where no time is left, the key is gone.
      redis.call('PEXPIRE', key, left)
      activate(h, now + left)
      return left, true
    end

    """

  /// From so many sessions on a user is noted as one who has many.
  static let crowdedFrom = 100

  /// A user's index and epoch; needs ``extend`` and ``touch``.
  static let enrol = """
    -- Returns the user's epoch, which lives as long as the user's latest session may.
    local function enrol(user, h, absolute, candidate)
      local index, epoch = p .. 'user:' .. user .. ':sessions', p .. 'user:' .. user .. ':epoch'
      clear(index, \(pageEntries))
      redis.call('ZADD', index, absolute, 's:' .. h)
      extend(index, absolute - now)
      -- Who has very many is worth an operator's look.
      local count = redis.call('ZCARD', index)
      if count >= \(crowdedFrom) then
        local crowded = p .. 'stats:crowded'
        redis.call('ZADD', crowded, count, user)
        -- Those who were noted long ago may have few by now: the set begins anew each day.
        if redis.call('PTTL', crowded) < 0 then redis.call('PEXPIRE', crowded, 86400000) end
        if redis.call('ZCARD', crowded) > 10 then redis.call('ZPOPMIN', crowded) end
      end
      redis.call('SET', epoch, candidate, 'NX', 'PX', absolute - now)
      extend(epoch, absolute - now)
      return redis.call('GET', epoch)
    end

    """

  /// The nonces of a session's last writes, with the versions that they made. A write that changes
  /// the session puts its nonce into one of eight fields, by the version, and need not read the
  /// others. Writes that change nothing share one field, as all do in a tombstone.
  static let written = """
    local function written(key)
      local all = redis.call('HMGET', key, 'writes', 'w0', 'w1', 'w2', 'w3', 'w4', 'w5', 'w6', 'w7')
      for i = 1, 9 do all[i] = all[i] or '' end
      return table.concat(all, ' ')
    end

    """

  /// Tombstones.
  static let bury =
    written + """
      -- Ends a session; the tombstone outlives every retry and every slow write. It keeps what a second
      -- run of an earlier command answers.
      local function bury(h, s, why, ms, nonce)
        local key = p .. 'session:' .. h
        local writes, kept = written(key), redis.call('HMGET', key, 'evicted', 'made')
        redis.call('DEL', key)
        redis.call('HSET', key, 'gone', why, 'nonce', nonce, 'writes', writes,
          'evicted', kept[1] or '', 'made', kept[2] or '')
        redis.call('PEXPIRE', key, ms)
        redis.call('ZREM', p .. 'sessions:active', h)
        if s.user then redis.call('ZREM', p .. 'user:' .. s.user .. ':sessions', 's:' .. h) end
      end

      """

  /// So many sessions of a user are looked at in one step, since Redis answers nobody else
  /// meanwhile: each takes 10 to 40 us.
  static let pageEntries = 100
  /// Of more than a page, so many are ended in one step: each takes 40 to 100 us.
  static let endedEntries = 25

  /// Room for one more session of a user; needs ``load``, ``bury`` and ``handle``.
  static let room = """
    -- A user may have `limit` sessions (0: no limit but `most`). Returns the handles of those that
    -- were ended for the new one; or nil and a word: LIMIT, or MORE where so many are to be looked at
    -- that the dead are to be dropped first, in steps of their own. Where so many are to end that it
    -- takes several steps, MORE comes with those that this one has ended. `own` is left out of it.
    local function room(user, own, limit, policy, isTidy, most, tomb)
      local index, ended = p .. 'user:' .. user .. ':sessions', {}
      local function count()
        return redis.call('ZCARD', index) - (own and redis.call('ZSCORE', index, own) and 1 or 0)
      end
      -- Those that live, up to an entry; the dead are dropped, and what is no session of this user's.
      local function living(last)
        local found = {}
        for _, member in ipairs(redis.call('ZRANGE', index, 0, last)) do
          if member:sub(1, 2) == 's:' and member ~= own then
            local s = load(p .. 'session:' .. member:sub(3))
            if s and s.user == user then
              found[#found + 1] = {member = member, s = s}
            else
              redis.call('ZREM', index, member)
            end
          end
        end
        return found
      end
      local function finish(sessions, number)
        for i = 1, math.min(number, #sessions) do
          local member = sessions[i].member
          bury(member:sub(3), sessions[i].s, 'evicted', tomb, 'create')
          ended[#ended + 1] = handle(member)
        end
      end
      if limit > 0 and count() >= limit then
        if count() > \(pageEntries) then
          if not isTidy then return nil, 'MORE' end
          if policy == 'REJECT' then return nil, 'LIMIT' end
          most = math.min(most, limit)
        else
          -- Only living ones count, whatever the index still has.
          local all = living(-1)
          if #all >= limit and policy == 'REJECT' then return nil, 'LIMIT' end
          table.sort(all, function(a, b)
            local x, y = tonumber(a.s.created), tonumber(b.s.created)
            if x ~= y then return x < y end
            return a.member < b.member
          end)
          finish(all, #all - limit + 1)
        end
      end
      -- Those that end soonest go, the dead before the living; of very many, a few at a time.
      local excess = count() + 1 - most
      if excess > 0 then
        local first = living(math.min(excess + 20, \(endedEntries)) - 1)
        finish(first, count() + 1 - most)
        if limit > 0 and count() >= limit and count() + 1 - most < excess then
          return nil, 'MORE', table.concat(ended, ',')
        end
      end
      return ended
    end

    """

  /// What a session is called to those who may not have its id.
  static let handle = """
    local function handle(member) return redis.sha1hex(member):sub(1, 24) end

    """

  /// Frameworks' own keys in a user's index, as `k<database>:<key>`.
  static let attached = """
    local function attached(member) return member:match('^k(%d+):(.*)$') end
    -- Runs one command on another database; scripts do not change the caller's.
    local function elsewhere(db, home, ...)
      if not db then return -2 end
      redis.call('SELECT', db)
      local result = redis.call(...)
      redis.call('SELECT', home)
      return result
    end
    -- Deletes a framework's session. The mark keeps a late write of the framework's from bringing it
    -- back, as `Repairs` has it; `mark` says for how many ms, 0: nobody looks at marks.
    local function erase(member, home, mark)
      local db, key = attached(member)
      if not db then return 0 end
      redis.call('SELECT', db)
      if mark ~= '0' then redis.pcall('SET', 'holdfast:deleted:' .. key, '', 'PX', mark) end
      local result = redis.call('DEL', key)
      redis.call('SELECT', home)
      return result
    end

    """

  /// Whether an address is in a network, both in hex.
  static let bound = """
    local function bound(s, address)
      if not s.network then return true end
      if #address ~= #s.network then return false end
      local whole = math.floor(s.bits / 4)
      if address:sub(1, whole) ~= s.network:sub(1, whole) then return false end
      local rest = s.bits % 4
      if rest == 0 then return true end
      local unit, at = 2 ^ (4 - rest), whole + 1
      return math.floor(tonumber(address:sub(at, at), 16) / unit)
        == math.floor(tonumber(s.network:sub(at, at), 16) / unit)
    end

    """

  /// The use of a session by `GET` and `TOUCH`; needs ``bound`` and ``touch``.
  static let use = """
    -- Checks the binding, and slides the expiry if that is wanted and due. Returns the ttl in ms, and
    -- whether the address fits; nil: the session may not be used from there.
    local function use(key, h, s)
      local address, slides, percent, ip = ARGV[3], ARGV[4], ARGV[5], ARGV[6]
      local fits = bound(s, address)
      if not fits and s.mode == 'ENFORCE' then return nil end
      if slides ~= '1' then return redis.call('PTTL', key), fits end
      return (touch(key, h, s, tonumber(percent), ip)), fits
    end

    """

  /// The day of the clock as `YYYY-MM-DD`, or the one so many days back, by the civil calendar's
  /// 400-year eras.
  static let day = """
    local function day(back)
      local z = math.floor(now / 86400000) + 719468 - (back or 0)
      local era = math.floor(z / 146097)
      local d = z - era * 146097
      local y = math.floor((d - math.floor(d / 1460) + math.floor(d / 36524)
        - math.floor(d / 146096)) / 365)
      d = d - (365 * y + math.floor(y / 4) - math.floor(y / 100))
      local m = math.floor((5 * d + 2) / 153)
      d = d - math.floor((153 * m + 2) / 5) + 1
      m = m < 10 and m + 3 or m - 9
      return string.format('%04d-%02d-%02d', y + era * 400 + (m <= 2 and 1 or 0), m, d)
    end

    """
}
