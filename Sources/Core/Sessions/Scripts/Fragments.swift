// SPDX-License-Identifier: Apache-2.0

/// Lua fragments that scripts share.
///
/// Scripts need Redis 6.2 or later, which replicates their effects, so they may write after reading
/// the clock. A script touches only its declared keys, which share a hash slot.
enum Fragment {
  /// Maximum index entries per step, because other clients wait during each step.
  static let pageEntries = 100

  /// Defines `now`, Redis' clock in ms, and `int`. Pass computed times to commands through `int`:
  /// Redis 7.2.0 to 7.2.4 format the number 100000000 as `1e+8`, which is not a valid integer.
  static let clock = """
    local call, key = redis.call, KEYS[1]
    local time = call('TIME')
    local now = time[1] * 1000 + math.floor(time[2] / 1000)
    local function int(number) return string.format('%d', number) end

    """

  /// Extends a key's TTL to at least `milliseconds`, plus 5% so that the next entries need not
  /// write it again. Both parameters are Lua expressions.
  static func lengthen(_ key: String, to milliseconds: String) -> String {
    """
    if call('PTTL', \(key)) < \(milliseconds) then
      call('PEXPIRE', \(key), string.format('%d', (\(milliseconds)) * 1.05))
    end

    """
  }

  /// Lets a script overwrite the string `key` at `maxmemory`, where Redis allows a `SET` only after
  /// another write. `DEL` would do that too, but not while a cluster migrates the key's slot.
  static func allowingSet(_ key: String) -> String { "call('PEXPIRE', \(key), 60000)" }

  /// Overwrites the string `key`, also at `maxmemory`. Unlike ``allowingSet(_:)``, it usually
  /// replicates only one write. The parameters are Lua expressions without effects.
  static func overwrite(_ key: String, with value: String, milliseconds: String) -> String {
    let arguments = "'SET', \(key), \(value), 'PX', \(milliseconds)"
    return "if redis.pcall(\(arguments)).err then \(allowingSet(key)) call(\(arguments)) end"
  }

  /// Drops a few expired entries of a sorted set, so that no call has to clear a large backlog.
  static func clear(atMost count: Int) -> String {
    """
    local over = call('ZRANGEBYSCORE', key, '-inf', now, 'LIMIT', 0, \(count))
    if #over > 0 then call('ZREM', key, unpack(over)) end

    """
  }

  /// Defines `load`, which returns the fields `s` of the session `KEYS[1]`, and a `refusal` unless
  /// it is live. `ARGV` begins with the global epoch and the user's epoch (see ``Epochs``). A
  /// damaged session counts as missing.
  static let load =
    clock + """
      local global, epoch = ARGV[1], ARGV[2]
      local function number(text)
        local value = text and tonumber(text)
        return value and value >= 0 and value <= 9007199254740992 and value % 1 == 0 and value
      end
      local function load(ask)
        local names = {'gone', 'version', 'idle', 'absolute', 'created', 'seen', 'user', 'epoch',
          'coming', 'all', 'network', 'bits', 'mode', 'sealed', 'until', 'frozen'}
        local values, s = ask('HMGET', key, unpack(names)), {}
        if values.err then return s, {'NONE', 'unknown'} end
        for i, name in ipairs(names) do s[name] = values[i] end
        if s.gone then
          -- No longer than was asked for, though the clock went back.
          local left = (number(s['until']) or 0) - now
          local isOpen = s.sealed and left > 0 and left <= (number(call('HGET', key, 'grace')) or 0)
          return s, isOpen and {'MOVED', s.sealed} or {'NONE', s.gone}
        end
        if s.absolute and (number(s.absolute) or 0) <= now then return s, {'NONE', 'expired'} end
        if not (s.absolute and number(s.version) and number(s.created) and number(s.seen))
          or (number(s.idle) or 0) == 0 then return s, {'NONE', 'unknown'} end
        if global ~= '' and s.all ~= global
          or s.user and (epoch == '' or s.epoch ~= epoch and s.coming ~= epoch) then
          return s, {'EPOCH', s.user}
        end
        return s
      end

      """

  /// Returns from the script unless the session is live. Needs ``load``.
  static let requireLive = """
    local s, refusal = load(call)
    if refusal then return refusal end

    """

  /// Defines `fields`: those of the session's `names` that exist, each followed by its value.
  static let readFields = """
    local fields = {}
    for i, value in ipairs(call('HMGET', key, unpack(names))) do
      if value then fields[#fields + 1], fields[#fields + 2] = names[i], value end
    end
    """

  /// How long a regeneration may block changes to a session.
  static let frozenMilliseconds = 100

  /// Whether a regeneration has frozen the session `s`.
  static let isFrozen =
    "math.abs((tonumber(s.frozen) or 0) - now - \(frozenMilliseconds / 2)) "
    + "<= \(frozenMilliseconds / 2)"

  /// Ends a script that would change a frozen session.
  static let thawed = "if \(isFrozen) then return {'WAIT'} end\n"

  /// Ends a script unless `expected` is empty or equals `version`.
  ///
  /// A negated `expected` is a version that a failover discarded. The session's version is raised
  /// above it, so that the client's next read returns a usable one. The two zeros invalidate cached
  /// state (see ``SessionScript/write``).
  static let requireVersion = """
    if expected ~= '' and tonumber(expected) ~= version then
      if version <= -tonumber(expected) then
        version = 1 - tonumber(expected)
        call('HSET', key, 'version', string.format('00%.0f', version))
      end
      return {'CONFLICT', version}
    end
    """

  /// Makes the epoch that a spared session matches its primary one, so that plain reads work again.
  /// The other epoch is kept, because a failover may restore it.
  static let settle =
    "if s.user and s.epoch ~= epoch then call('HSET', key, 'epoch', epoch, 'coming', s.epoch or '') end"

  /// Defines `touch`, which slides the expiry. Scripts return `slid` last, for `sessions:active`.
  static let touch = """
    local slid = 0
    -- Slides the expiry, capped by the absolute deadline; the write is spared while less than
    -- `percent` of the idle time has passed (0: never). A session that was seen in the future was
    -- so by a clock that is no longer in use. `ip` is noted, where given, if it slides. Returns the
    -- ttl in ms. If `isOptional`, it does not slide while Redis rejects all writes.
    local function touch(s, percent, ip, isOptional)
      local unseen = now - s.seen
      if percent > 0 and unseen >= 0 and unseen < s.idle * percent / 100 then
        return call('PTTL', key)
      end
      local left = math.min(s.idle, s.absolute - now)
      -- A Redis whose memory is full refuses a script's writes, but not behind one that only
      -- frees. So whoever is logged in stays so.
      if type((isOptional and redis.pcall or call)('HDEL', key, '')) == 'table' then
        return call('PTTL', key)
      end
      call('HSET', key, 'seen', int(now))
      \(settle)
      if (ip or '') ~= '' then call('HSET', key, 'ip', ip) end
      -- Last: where no time is left, the key is gone.
      call('PEXPIRE', key, int(left))
      slid = {now, now + left}
      return left
    end

    """

  /// Defines `written`: the nonces of a session's last writes, with the resulting versions. A write
  /// that changes the data uses one of eight fields, chosen by version, and need not read the
  /// others. Writes that change nothing share one field, as do all writes in a tombstone.
  static let written = """
    local function written()
      local all = call('HMGET', key, \(nonceFields))
      for i = 1, 9 do all[i] = all[i] or '' end
      return table.concat(all, ' ')
    end

    """

  /// The fields of ``written``, the shared one first.
  static let nonceFields = "'writes', 'w0', 'w1', 'w2', 'w3', 'w4', 'w5', 'w6', 'w7'"

  /// Appends the entry of a write that changed nothing to the shared field of ``written``. Such a
  /// write must not fail while Redis rejects writes. Both parameters are Lua expressions.
  static func recordUnchanged(_ entry: String, after entries: String) -> String {
    "redis.pcall('HSET', key, 'writes', ((\(entries) or '') .. ' ' .. \(entry)):sub(-104))"
  }

  /// Defines `bury`, which replaces a session with a tombstone.
  ///
  /// It never deletes the key: during a slot migration, a script cannot write a missing key.
  static let tombstone =
    written + """
      -- Ends a session; the tombstone outlives every retry and every slow write. It keeps what a
      -- second run of an earlier command answers.
      local function bury(why, ms, nonce)
        local writes, made = written(), call('HGET', key, 'made')
        -- After an HDEL, Redis allows the rest at maxmemory.
        call('HDEL', key, 'data')
        call('HSET', key, 'gone', why, 'nonce', nonce, 'writes', writes, 'made', made or '')
        local isKept, cursor = {gone = true, nonce = true, writes = true, made = true}, '0'
        repeat
          local page, others = call('HSCAN', key, cursor, 'COUNT', 100), {}
          for i = 1, #page[2], 2 do
            if not isKept[page[2][i]] then others[#others + 1] = page[2][i] end
          end
          if #others > 0 then call('HDEL', key, unpack(others)) end
          cursor = page[1]
        until cursor == '0'
        call('PEXPIRE', key, ms)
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

  /// Selects the database `ARGV[1]` unless it is empty. This does not affect the connection.
  static let select = """
    local call, key = redis.call, KEYS[1]
    if ARGV[1] ~= '' then call('SELECT', ARGV[1]) end

    """
}
