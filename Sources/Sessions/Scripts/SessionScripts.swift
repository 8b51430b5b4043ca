// SPDX-License-Identifier: Apache-2.0

/// The scripts about one session. `KEYS[1]` is its key, `ARGV[2]` its stored id.
///
/// Each is one atomic step, and says the same when it is run a second time after an unknown
/// outcome.
enum SessionScript {
  /// The id is this call's alone, so what is there already is what its first run made; but for an
  /// id that the application made, which must be new: then it is this call's if the nonce is.
  ///
  /// With `ARGV[18]`, a framework's session key in a user's index's spelling, data and ttl are that
  /// key's, which is gone then.
  static let create = Script(
    "create",
    Fragment.clock + Fragment.extend + Fragment.load + Fragment.touch + Fragment.enrol
      + Fragment.bury + Fragment.handle + Fragment.room + Fragment.attached + """
        local key, h = KEYS[1], ARGV[2]
        local data, size, idle, life = ARGV[3], ARGV[4], tonumber(ARGV[5]), tonumber(ARGV[6])
        local user, nonce, ip, meta = ARGV[7], ARGV[8], ARGV[9], ARGV[10]
        local limit, policy, tomb = tonumber(ARGV[15]), ARGV[16], ARGV[17]
        local source, home, isGiven = ARGV[18], ARGV[19], ARGV[20] == '1'
        if redis.call('EXISTS', key) == 1 then
          local was = redis.call('HMGET', key, 'evicted', 'made')
          if isGiven and was[2] ~= nonce then return {'TAKEN'} end
          return {'OK', was[1] or ''}
        end
        local db, old = attached(source)
        if db then
          local value = elsewhere(db, home, 'GET', old)
          if not value then return {'NONE'} end
          local ttl = elsewhere(db, home, 'PTTL', old)
          if #value > tonumber(ARGV[26]) then
            return redis.error_reply('TOOBIG the key has ' .. #value .. ' bytes; at most '
              .. ARGV[26] .. ' are kept')
          end
          data = value
          -- It lives on for at least as long as it would have, but for what was said of it here.
          if ARGV[22] == '0' then idle = math.max(idle, ttl) end
          if ARGV[23] == '0' then life = math.max(life, idle) end
        end
        local evicted = {}
        if user ~= '' then
          local why, ended
          evicted, why, ended = room(user, nil, limit, policy, ARGV[25] == '1', tonumber(ARGV[21]),
            tomb)
          if not evicted then return {why, ended} end
        end
        local absolute = now + life
        -- A host may know an ended session of the same id: see the script `write`.
        local fields = {'data', data, 'version', isGiven and '001' or 1, 'idle', idle, 'absolute', absolute,
          'created', now, 'seen', now}
        local function add(name, value)
          if value ~= '' then fields[#fields + 1] = name; fields[#fields + 1] = value end
        end
        add('size', size) add('ip', ip) add('meta', meta)
        add('network', ARGV[11]) add('bits', ARGV[12]) add('mode', ARGV[13]) add('bind', ARGV[14])
        add('evicted', table.concat(evicted, ','))
        if isGiven then add('made', nonce) end
        if global then add('all', global) end
        if user ~= '' then
          add('user', user)
          add('login', now)
          add('epoch', enrol(user, h, absolute, nonce))
        end
        redis.call('HSET', key, unpack(fields))
        local left = math.min(idle, life)
        redis.call('PEXPIRE', key, left)
        activate(h, now + left)
        if db then erase(source, home, ARGV[24]) end
        return {'OK', table.concat(evicted, ',')}
        """)

  /// Makes the session of a visitor, who has no user yet: nothing else is looked at. A second run
  /// does the same once more, since nobody knows the id before it answers. `KEYS`: the session, the
  /// living ones, the epoch of all users. `ARGV`: the stored id, the idle time, the absolute
  /// lifetime, the data, then other fields and values. Answers the time, and the epoch.
  ///
  /// Times are made text by `format`: a number costs Redis twice as much as an argument.
  static let visit = Script(
    "visit",
    """
    local call, key, active, format = redis.call, KEYS[1], KEYS[2], string.format
    local h, idle, life = unpack(ARGV, 1, 3)
    local left = idle + 0 < life + 0 and idle or life
    local time, global = call('TIME'), call('GET', KEYS[3])
    local clock = time[1] * 1000 + time[2] / 1000
    local now, absolute = format('%d', clock), format('%d', clock + life)
    local expiry = format('%d', clock + left)

    """ + begin(dataAt: 4) + """
      if global then call('HSET', key, 'all', global) end
      return {now, global}
      """)

  /// The same where time and epoch are known. `KEYS`: the session, the living ones. `ARGV`: the
  /// stored id, the idle time, now, the absolute deadline, the expiry, the data, then other fields
  /// and values.
  static let knownVisit = Script(
    "knownvisit",
    """
    local call, key, active = redis.call, KEYS[1], KEYS[2]
    local h, left, now, absolute, expiry = unpack(ARGV, 1, 5)
    local idle = left

    """ + begin(dataAt: 6) + """
      return 1
      """)

  private static func begin(dataAt place: Int) -> String {
    """
    call('HSET', key, 'created', now, 'seen', now, 'absolute', absolute, 'version', '1',
      'idle', idle, 'data', unpack(ARGV, \(place)))
    call('PEXPIRE', key, left)
    call('ZADD', active, expiry, h)
    left = left + 0

    """ + Fragment.lengthen("active", to: "left") + """
      -- One in sixteen clears away those that are over, more than come in meanwhile.
      if h < '1' then
        local old = call('ZRANGEBYSCORE', active, '-inf', now, 'LIMIT', 0, 128)
        if #old > 0 then call('ZREM', active, unpack(old)) end
      end

      """
  }

  /// The binding is checked before anything is touched, in the same step. What ``PlainRead`` finds
  /// out needs no script.
  static let get = Script(
    "get",
    Fragment.clock + Fragment.extend + Fragment.load + Fragment.touch + Fragment.bound
      + Fragment.use + """
        local key, h = KEYS[1], ARGV[2]
        local s, sealed = load(key)
        if not s then return sealed and {'MOVED', sealed} or {'NONE'} end
        local ttl, fits = use(key, h, s)
        if not ttl then return {'MISMATCH'} end
        if ARGV[7] == '0' then return {'OK', ttl, fits and 1 or 0} end
        local d = redis.call('HMGET', key, 'data', 'size')
        return {'OK', ttl, fits and 1 or 0, d[1], d[2], tonumber(s.version), s.user}
        """)

  /// All that is known of a session; or why there is none.
  static let full = Script(
    "full",
    Fragment.clock + Fragment.extend + Fragment.load + Fragment.touch + Fragment.bound
      + Fragment.use + """
        local key, h = KEYS[1], ARGV[2]
        local s, sealed = load(key)
        if sealed then return {'MOVED', sealed} end
        if not s then
          local was = redis.call('HMGET', key, 'gone', 'absolute')
          if was[1] then return {'NONE', was[1]} end
          -- It lies there, and its user's epoch is another one.
          if was[2] then return {'NONE', (number(was[2]) or 0) <= now and 'expired' or 'logout'} end
          return {'NONE', 'unknown'}
        end
        local ttl, fits = use(key, h, s)
        if not ttl then return {'MISMATCH'} end
        local d = redis.call('HMGET', key, 'data', 'size', 'login', 'ip', 'meta')
        return {'OK', ttl, fits and 1 or 0, d[1], d[2], tonumber(s.version), s.user,
          tonumber(s.created), tonumber(s.seen), tonumber(s.absolute), tonumber(d[3] or '') or false,
          d[4], d[5]}
        """)

  /// New lifetimes and `META`; an empty argument changes nothing.
  static let change = Script(
    "change",
    Fragment.clock + Fragment.extend + Fragment.load + Fragment.touch + Fragment.bound
      + Fragment.enrol + """
        local key, h, address, ip = KEYS[1], ARGV[2], ARGV[3], ARGV[4]
        local s, sealed = load(key)
        if not s then return sealed and {'MOVED', sealed} or {'NONE'} end
        local fits = bound(s, address)
        if not fits and s.mode == 'ENFORCE' then return {'MISMATCH'} end
        if ARGV[5] ~= '' then
          s.idle = tonumber(ARGV[5])
          redis.call('HSET', key, 'idle', s.idle, 'version', string.format('00%.0f', s.version))
        end
        if ARGV[6] ~= '' then
          s.absolute = now + ARGV[6]
          redis.call('HSET', key, 'absolute', s.absolute, 'life', ARGV[6])
          if s.user then enrol(s.user, h, s.absolute, s.epoch) end
        end
        if ARGV[7] ~= '' then redis.call('HSET', key, 'meta', ARGV[7]) end
        if ip ~= '' then redis.call('HSET', key, 'ip', ip) end
        return {'OK', (touch(key, h, s, 0)), fits and 1 or 0}
        """)

  /// Puts data in the place of those that were read, if nobody has written since.
  static let rekey = Script(
    "rekey",
    """
    if redis.call('HGET', KEYS[1], 'data') ~= ARGV[2] then return {'OK', 0} end
    redis.call('HSET', KEYS[1], 'data', ARGV[3])
    return {'OK', 1}
    """)

  /// A write to a session whose version is known. `KEYS`: the session; and, where they matter, its
  /// user's epoch, its lock, the epoch of all users. `ARGV`: what these are to be, the version
  /// first; then the field for the write's nonce and what it is to have (``Fragment/written``), the
  /// new version, the data, and `size` with the size of packed ones.
  ///
  /// Answers 0 where anything else is there. A version has a zero in front where the data are
  /// packed, and two where the idle time was changed since it was written: whoever knows it
  /// otherwise is refused without a look at more fields.
  static let write = Script(
    "write",
    """
    local call, key, n = redis.call, KEYS[1], #KEYS
    if call('HGET', key, 'version') ~= ARGV[1] then return 0 end
    for i = 2, n do
      if (call('GET', KEYS[i]) or '') ~= ARGV[i] then return 0 end
    end
    call('HSET', key, ARGV[n + 1], ARGV[n + 2], 'version', ARGV[n + 3], 'data', ARGV[n + 4],
      unpack(ARGV, n + 5))
    return 1
    """)

  /// Never creates. A second run finds its nonce, also when others wrote in between. Answers the
  /// version, the user with the epoch, in how many ms the expiry is next to slide, the idle time,
  /// and the epoch of all users.
  static let set = Script(
    "set",
    Fragment.clock + Fragment.extend + Fragment.load + Fragment.touch + Fragment.written + """
      local key, h, nonce, data, size = KEYS[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5]
      local expected, token, keep = ARGV[6], ARGV[7], ARGV[8]
      local done = written(key):match(nonce .. ':(%d+)')
      if done then return {'OK', tonumber(done)} end
      local s, sealed = load(key)
      if not s then return sealed and {'MOVED', sealed} or {'NONE'} end
      if token ~= '' and redis.call('GET', KEYS[2]) ~= token then return {'LOCKLOST'} end
      local version = tonumber(s.version)
      if expected ~= '' and tonumber(expected) ~= version then return {'CONFLICT', version} end
      local was = redis.call('HMGET', key, 'data', 'size', 'writes')
      if was[1] ~= data or (was[2] or '') ~= size then
        version = version + 1
        redis.call('HSET', key, 'data', data, 'version', version, 'w' .. version % 8,
          nonce .. ':' .. version)
        if size ~= '' then redis.call('HSET', key, 'size', size, 'version', '0' .. version)
        elseif was[2] then redis.call('HDEL', key, 'size') end
      else
        redis.call('HSET', key, 'writes', ((was[3] or '') .. ' ' .. nonce .. ':' .. version):sub(-104))
      end
      local percent, unseen = tonumber(ARGV[9]), math.max(0, now - s.seen)
      if keep == '0' and select(2, touch(key, h, s, percent)) then unseen = 0 end
      return {'OK', version, s.user, s.epoch, math.floor(s.idle * percent / 100 - unseen),
        tonumber(s.idle), global}
      """)

  /// `KEYS[2]` is the successor's key. The first one wins; the tombstone keeps the winner's nonce.
  /// What a login brings with it is changed in the same step.
  static let regenerate = Script(
    "regenerate",
    Fragment.clock + Fragment.extend + Fragment.load + Fragment.touch + Fragment.enrol
      + Fragment.bury + Fragment.handle + Fragment.room + Fragment.bound + """
        local key, h, nonce, new, newh = KEYS[1], ARGV[2], ARGV[3], KEYS[2], ARGV[4]
        local sealed, grace, user, candidate = ARGV[5], tonumber(ARGV[6]), ARGV[7], ARGV[8]
        local tomb, idle, life, limit = ARGV[9], ARGV[14], ARGV[15], tonumber(ARGV[18])
        local s, successor = load(key)
        if not s then
          local done = redis.call('HMGET', key, 'nonce', 'grace', 'evicted')
          if done[1] == nonce then return {'OK', tonumber(done[2]), done[3] or ''} end
          return successor and {'MOVED', successor} or {'NONE'}
        end
        if ARGV[27] ~= '' and s.mode == 'ENFORCE' and not bound(s, ARGV[27]) then
          return {'MISMATCH'}
        end
        if ARGV[26] ~= '' and redis.call('GET', p .. 'lock:session:' .. h) ~= ARGV[26] then
          return {'LOCKLOST'}
        end
        if ARGV[25] ~= '' and tonumber(ARGV[25]) ~= tonumber(s.version) then
          return {'CONFLICT', tonumber(s.version)}
        end
        local evicted = {}
        if user ~= '' then
          local why, ended
          evicted, why, ended = room(user, 's:' .. h, limit, ARGV[19], ARGV[20] == '1',
            tonumber(ARGV[21]), tomb)
          if not evicted then return {why, ended} end
        end
        evicted = table.concat(evicted, ',')
        -- Before anything is changed: what is no lock is an error.
        local lock, newLock = p .. 'lock:session:' .. h, p .. 'lock:session:' .. newh
        local held, left = redis.call('GET', lock), redis.call('PTTL', lock)
        redis.call('RENAME', key, new)
        redis.call('ZREM', p .. 'sessions:active', h)
        if s.user then redis.call('ZREM', p .. 'user:' .. s.user .. ':sessions', 's:' .. h) end
        redis.call('HSET', key, 'gone', 'regenerated', 'nonce', nonce, 'evicted', evicted,
          'writes', written(new))
        redis.call('PEXPIRE', key, math.max(tonumber(tomb), grace))
        if idle ~= '' then s.idle = tonumber(idle) end
        if user ~= '' and user ~= s.user then
          -- A planted id must never lead anyone here; and a login begins the absolute lifetime anew.
          grace = 0
          if life == '' then life = redis.call('HGET', new, 'life') or s.absolute - s.created end
          s.user = user
          redis.call('HSET', new, 'user', user, 'created', now)
        end
        if life ~= '' then
          s.absolute = now + life
          if ARGV[15] ~= '' then redis.call('HSET', new, 'life', life) end
        end
        redis.call('HSET', new, 'idle', s.idle, 'absolute', s.absolute)
        if user ~= '' then redis.call('HSET', new, 'login', now) end
        if ARGV[16] ~= '' then redis.call('HSET', new, 'meta', ARGV[16]) end
        if ARGV[17] ~= '' then redis.call('HSET', new, 'ip', ARGV[17]) end
        if ARGV[22] == '1' then
          redis.call('HSET', new, 'data', ARGV[23], 'version', s.version + 1)
          if ARGV[24] ~= '' then redis.call('HSET', new, 'size', ARGV[24])
          else redis.call('HDEL', new, 'size') end
        end
        -- Its lock moves with it; the old id leads there for as long as anyone may use it, and takes
        -- none of its own.
        if held and left > 0 then redis.call('SET', newLock, held, 'PX', left) else left = 0 end
        redis.call('SET', lock, string.format('moved-until:%.0f:', now + grace) .. newLock,
          'PX', math.max(left, grace, tonumber(tomb)))
        redis.call('HSET', key, 'grace', grace)
        if grace > 0 then redis.call('HSET', key, 'sealed', sealed, 'until', now + grace) end
        if s.user then
          redis.call('HSET', new, 'epoch', enrol(s.user, newh, tonumber(s.absolute), candidate))
        end
        if ARGV[10] ~= '' then
          redis.call('HSET', new, 'network', ARGV[10], 'bits', ARGV[11], 'mode', ARGV[12],
            'bind', ARGV[13])
        end
        touch(new, newh, s, 0)
        return {'OK', grace, evicted}
        """)

  /// Counts what lived, and says so again to the same nonce.
  static let destroy = Script(
    "destroy",
    Fragment.clock + Fragment.load + Fragment.bury + """
      local key, h, nonce, tomb = KEYS[1], ARGV[2], ARGV[3], ARGV[4]
      local s, sealed = load(key)
      if s then
        bury(h, s, 'destroyed', tomb, nonce)
        return {'OK', 1}
      end
      if redis.call('HGET', key, 'nonce') == nonce then return {'OK', 1} end
      return sealed and {'MOVED', sealed} or {'OK', 0}
      """)

  /// Empty arguments unbind.
  static let bind = Script(
    "bind",
    Fragment.clock + Fragment.load + """
      local s, sealed = load(KEYS[1])
      if not s then return sealed and {'MOVED', sealed} or {'NONE'} end
      if ARGV[3] == '' then
        redis.call('HDEL', KEYS[1], 'network', 'bits', 'mode', 'bind')
      else
        redis.call('HSET', KEYS[1], 'network', ARGV[3], 'bits', ARGV[4], 'mode', ARGV[5],
          'bind', ARGV[6])
      end
      return {'OK'}
      """)
}
