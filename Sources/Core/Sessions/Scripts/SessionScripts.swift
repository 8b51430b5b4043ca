// SPDX-License-Identifier: Apache-2.0

/// Scripts for one session. `KEYS[1]` is its key, and `KEYS[2]` its lock.
///
/// Each returns the same result when it is retried. If it uses ``Fragment/load``, `ARGV` begins
/// with the two epochs.
enum SessionScript {
  /// Creates a session. With a random id, an existing key must come from this call's first attempt.
  /// With a given id, the nonce has to prove that.
  ///
  /// `ARGV`: the epochs, the idle timeout, the absolute lifetime, the nonce of a given id, the
  /// user, the data, then other fields and values. Returns the creation time, the deadline and the
  /// current time.
  ///
  /// The optional marker `KEYS[2]` keeps the id from being used again after the session has ended.
  static let create = Script(
    "create",
    Fragment.clock + """
      local global, epoch, idle, life, nonce, user = unpack(ARGV, 1, 6)
      local made = now
      if call('EXISTS', key) == 1 then
        local was = call('HMGET', key, 'made', 'created', 'absolute', 'version', 'user', 'data')
        if nonce ~= '' and was[1] ~= nonce then
          -- A guest's creation is repeated. Its daemon may have died before correcting the epoch.
          if global ~= '' and was[4] == '001' and not was[5] and was[6] == ARGV[7] then
            call('HSET', key, 'all', global)
          end
          return {'TAKEN'}
        end
        if not was[3] then return {'OK'} end
        made, life = tonumber(was[2]), was[3] - was[2]
      else
        if KEYS[2] then
          if call('EXISTS', KEYS[2]) == 1 then return {'TAKEN'} end
          call('SET', KEYS[2], '', 'PX', '\(SessionKeys.markerMilliseconds)')
        end
        -- A host may know an ended session of the same id: see the script `write`.
        call('HSET', key, 'version', nonce ~= '' and '001' or 1, 'idle', idle, 'absolute',
          int(now + life), 'created', int(now), 'seen', int(now), 'data', unpack(ARGV, 7))
        call('PEXPIRE', key, int(math.min(idle, life)))
        if nonce ~= '' then call('HSET', key, 'made', nonce) end
      end
      -- Also in a second run: another master may have other epochs.
      if global ~= '' then call('HSET', key, 'all', global) end
      if user ~= '' then call('HSET', key, 'user', user, 'login', int(made), 'epoch', epoch) end
      return {'OK', made, made + life, now}
      """)

  /// Creates an anonymous session from a cached time and epoch. A retry simply overwrites it,
  /// because no client knows the id yet. `ARGV`: the idle timeout, the current time, the absolute
  /// deadline, the data, then other fields and values.
  static let createAnonymous = Script(
    "visit",
    """
    local call, key, idle, now = redis.call, KEYS[1], ARGV[1], ARGV[2]
    call('HSET', key, 'created', now, 'seen', now, 'version', '1', 'idle', idle,
      'absolute', ARGV[3], 'data', unpack(ARGV, 4))
    return call('PEXPIRE', key, idle)
    """)

  /// Deletes a session that no client knows, and its lock.
  static let discard = Script("discard", "redis.call('DEL', unpack(KEYS)) return {'OK'}")

  static let anyAddress = "*"

  /// In place of a write's token, this requires that nobody holds the lock.
  static let unlocked = bytes("-")

  /// A Lua condition: the lock's value `held` does not allow a write with this token.
  private static func forbids(_ token: String) -> String {
    "held ~= \(token) and (\(token) ~= '-' or held and held:sub(1, 6) ~= 'freed:')"
  }

  /// Checks the binding, and then reads and slides a session. `ARGV`: the address in hex, whether
  /// the expiry may slide, the sliding percentage, the address as text, and the extent: `ttl`,
  /// `data` or `full`. An optional last argument is the interval of `SLIDE` in ms. The address
  /// ``anyAddress`` matches every binding. For a regenerated id, it also returns the change's age.
  static let get = Script(
    "get",
    Fragment.load + Fragment.touch + Fragment.bound + """
      local s, refusal = load(call)
      if refusal then
        local replaced = s.gone == 'regenerated' and number(call('HGET', key, 'replaced'))
        if replaced and refusal[1] == 'NONE' then refusal[3] = math.abs(now - replaced) end
        return refusal
      end
      local address, slides, percent, ip, wanted, interval = unpack(ARGV, 3)
      if interval and now - s.seen >= tonumber(interval) then percent = 0 end
      local fits = (address == '\(anyAddress)' or bound(s, address)) and 1 or 0
      if fits == 0 and s.mode == 'ENFORCE' then return {'MISMATCH'} end
      local ttl = slides == '1' and touch(s, tonumber(percent), ip, wanted ~= 'ttl')
        or call('PTTL', key)
      if wanted == 'ttl' then return {'OK', ttl, fits, slid} end
      local d = call('HMGET', key, 'data', 'size', 'login', 'ip', 'meta')
      if wanted == 'data' then
        return {'OK', ttl, fits, d[1], d[2], tonumber(s.version), s.user, slid}
      end
      return {'OK', ttl, fits, d[1], d[2], tonumber(s.version), s.user, tonumber(s.created),
        tonumber(s.seen), tonumber(s.absolute), tonumber(d[3] or '') or false, d[4], d[5], slid}
      """)

  /// Returns the version, the data and its uncompressed size for a merge. Like a write, it ignores
  /// the session's binding.
  static let current = Script(
    "current",
    Fragment.load + Fragment.requireLive
      + "return {'OK', tonumber(s.version), unpack(call('HMGET', key, 'data', 'size'))}")

  /// Sets the lifetimes and `META`; an empty argument changes nothing. Returns the TTL, whether the
  /// address matches, the user and the absolute deadline.
  static let change = Script(
    "change",
    Fragment.load + Fragment.touch + Fragment.bound + Fragment.requireLive + Fragment.thawed + """
      local address, ip, idle, life, meta = unpack(ARGV, 3)
      local fits = bound(s, address) and 1 or 0
      if fits == 0 and s.mode == 'ENFORCE' then return {'MISMATCH'} end
      -- Only new META needs memory. After an HDEL, Redis allows the rest at maxmemory.
      if meta == '' then call('HDEL', key, '') end
      if idle ~= '' then
        s.idle = tonumber(idle)
        call('HSET', key, 'idle', idle, 'version', string.format('00%.0f', s.version))
      end
      if life ~= '' then
        s.absolute = now + life
        call('HSET', key, 'absolute', int(s.absolute), 'life', life)
      end
      if meta ~= '' then call('HSET', key, 'meta', meta) end
      local ttl = touch(s, 0, ip)
      return {'OK', ttl, fits, s.user, tonumber(s.absolute), slid}
      """)

  /// Replaces the data unless it has changed since it was read.
  static let rekey = Script(
    "rekey",
    """
    local call, key = redis.call, KEYS[1]
    if not (\(Fragment.isSession)) then return {'OK', 0} end
    if redis.call('HGET', KEYS[1], 'data') ~= ARGV[1] then return {'OK', 0} end
    redis.call('HSET', KEYS[1], 'data', ARGV[2])
    return {'OK', 1}
    """)

  /// Writes a session whose state is cached. The daemon checks the epochs, which it reads just
  /// before.
  ///
  /// `KEYS`: the session, and optionally its lock. `ARGV`: the cached version; the field for the
  /// nonce and its value (see ``Fragment/written``); the data; the cached state; the highest
  /// version to replace; the token, if there is a lock; and the uncompressed size, if the data is
  /// compressed.
  ///
  /// Returns 1 if it replaced the cached version. A stored version has one leading zero if the data
  /// is compressed. It has two if, since the last write, the session was created under a given id
  /// or frozen, or its idle timeout changed. One comparison therefore detects a stale cache.
  ///
  /// If that comparison fails, the data is still replaced if the cached state holds: the idle
  /// timeout, the user's epoch and the global epoch, separated by spaces. The script then returns
  /// the resulting version as a string.
  ///
  /// Returns `CONFLICT` without writing in any other case, and if it finds its own nonce.
  static let write = Script("write", writing(andFinally: ""))

  /// ``write``, which also releases the lock if it succeeds.
  static let writeAndUnlock = Script(
    "write", writing(andFinally: LockScript.freeing("lock", token: "ARGV[7]")))

  private static func writing(andFinally last: String) -> String {
    """
    local call, ARGV, key, lock = redis.call, ARGV, KEYS[1], KEYS[2]
    local found, size = call('HGET', key, 'version'), ARGV[lock and 8 or 7]
    local held, refusal = lock and call('GET', lock), {'CONFLICT'}
    if lock and \(forbids("ARGV[7]")) then return refusal end
    local field, entry, data, result = ARGV[2], ARGV[3], ARGV[4], 1
    local text, wasCompressed
    if found == ARGV[1] then
      text = entry:sub(\(SessionSet.nonceLength + 2))
    else
      text = found and found:match('^0?0?([1-9]%d*)$')
      local version = text and #text < 16 and tonumber(text)
      if not version or version < ARGV[1] + 0 or version > ARGV[6] + 0
        or found:sub(1, 2) == '00' and call('HEXISTS', key, 'frozen') == 1 then return refusal end
      local was = call('HMGET', key, 'idle', 'epoch', 'all', 'data', 'size', \(Fragment.nonceFields))
      local state = (was[1] or '') .. ' ' .. (was[2] or '') .. ' ' .. (was[3] or '')
      if state ~= ARGV[5] then return refusal end
      local nonce, find = entry:sub(1, \(SessionSet.nonceLength + 1)), string.find
      for i = 6, #was do
        if was[i] and find(was[i], nonce, 1, true) then return refusal end
      end
      if was[4] == data and was[5] == (size or false) then
        \(Fragment.recordUnchanged("nonce .. text", after: "was[6]"))
        \(last) return text
      end
      text = string.format('%d', version + 1)
      field, entry = string.format('w%d', (version + 1) % 8), nonce .. text
      result, wasCompressed = text, was[5]
    end
    if size then
      call('HSET', key, field, entry, 'version', '0' .. text, 'data', data, 'size', size)
    else
      call('HSET', key, field, entry, 'version', text, 'data', data)
      if wasCompressed then call('HDEL', key, 'size') end
    end
    \(last) return result
    """
  }

  /// Writes an existing session. A retry finds its nonce even after other writes. Returns the
  /// version, the user, the ms until the next slide, and the idle timeout.
  ///
  /// A retry passes `base`, a version from before its first attempt. If more than eight writes have
  /// followed that version, its nonce may have been overwritten, and it returns `MORE`.
  static let set = Script("set", setting(andFinally: ""))

  /// ``set``, which also releases the lock if it succeeds.
  static let setAndUnlock = Script(
    "set",
    setting(
      andFinally:
        "if call('GET', KEYS[2]) == token then \(LockScript.freeing("KEYS[2]", token: "token")) end"
    ))

  private static func setting(andFinally last: String) -> String {
    Fragment.load + Fragment.touch + Fragment.written + """
      local nonce, data, size, expected, token, keep, percent, base = unpack(ARGV, 3)
      local s, refusal = load(call)
      -- The script `write` also writes to a session that an epoch has ended: that counts for
      -- nothing.
      local counts = not refusal or s.gone and s.gone ~= 'logout' and s.gone ~= 'denied'
      local done = counts and written():match(nonce .. ':(%d+)')
      if done then return {'OK', tonumber(done)} end
      if counts and base ~= '' then
        for version in written():gmatch(':(%d+)') do
          if version - base > 8 then return {'MORE'} end
        end
      end
      if refusal then return refusal end

      """ + Fragment.thawed + """
        local held = token ~= '' and call('GET', KEYS[2])
        if token ~= '' and \(forbids("token")) then return {'LOCKLOST'} end
        local version = tonumber(s.version)
        \(Fragment.requireVersion)
        local was = call('HMGET', key, 'data', 'size', 'writes')
        local isSame = was[1] == data and (was[2] or '') == size
        if not isSame then
          version = version + 1
          call('HSET', key, 'data', data, 'version', int(version), 'w' .. version % 8,
            nonce .. ':' .. version)
          if size ~= '' then call('HSET', key, 'size', size, 'version', '0' .. version)
          elseif was[2] then call('HDEL', key, 'size') end
        else
          \(Fragment.recordUnchanged("nonce .. ':' .. version", after: "was[3]"))
        end
        if keep == '0' then touch(s, tonumber(percent), '', isSame) end
        \(last)
        local unseen = slid == 0 and math.max(0, now - s.seen) or 0
        return {'OK', version, s.user, math.floor(s.idle * percent / 100 - unseen), tonumber(s.idle),
          slid}
        """
  }

  /// Returns `OK` if this nonce revoked a live session. `ARGV`: the nonce, the tombstone's TTL and
  /// the event.
  static let destroy = Script(
    "destroy",
    Fragment.load + Fragment.tombstone + """
      local s, refusal = load(call)
      if not refusal then
        bury('destroyed', ARGV[4], ARGV[3])
        \(Fragment.announce("ARGV[5]"))
      end
      return call('HGET', key, 'nonce') == ARGV[3] and {'OK'} or refusal
      """)

  /// Empty arguments unbind.
  static let bind = Script(
    "bind",
    Fragment.load + Fragment.requireLive + Fragment.thawed + """
      if ARGV[3] == '' then
        call('HDEL', key, 'network', 'bits', 'mode', 'bind')
      else
        call('HSET', key, 'network', ARGV[3], 'bits', ARGV[4], 'mode', ARGV[5], 'bind', ARGV[6])
      end
      return {'OK'}
      """)

  // MARK: For entries of a user's index

  /// Checks for a live session of the user `ARGV[3]`. Returns the times of its creation and last
  /// use, and its TTL; with `ARGV[4]`, also its address and `META`.
  static let peek = Script(
    "peek",
    Fragment.load + """
      local s, refusal = load(redis.pcall)
      if s.gone == 'regenerated' then return {'NONE', s.gone, call('HGET', key, 'next')} end
      if s.user ~= ARGV[3] then return {'NONE', s.gone} end
      if refusal then return refusal end
      local result = {'OK', tonumber(s.created), tonumber(s.seen), call('PTTL', key)}
      if ARGV[4] == '1' then result[5], result[6] = unpack(call('HMGET', key, 'ip', 'meta')) end
      return result
      """)

  /// Replaces a session with a tombstone, even if an epoch has already revoked it. `ARGV`: its user
  /// (empty for any), the reason, the tombstone's TTL, the nonce, an epoch whose sessions are
  /// spared, and the event. Returns `lived`, `spared`, or the reason why it had already ended.
  static let end = Script(
    "end",
    Fragment.load + Fragment.tombstone + """
      local user, why, tomb, nonce, spared, event = unpack(ARGV, 3)
      local s, refusal = load(redis.pcall)
      if s.gone then return {'OK', call('HGET', key, 'nonce') == nonce and 'lived' or s.gone} end
      if not s.absolute or user ~= '' and s.user ~= user then return {'OK', 'unknown'} end
      if spared ~= '' and (s.epoch == spared or s.coming == spared) then return {'OK', 'spared'} end
      bury(why, tomb, refusal and '' or nonce)
      \(Fragment.announce("event"))
      return {'OK', refusal and why or 'lived'}
      """)

  /// Lets a session of the user `ARGV[3]` also match the upcoming epoch `ARGV[4]`, and returns that
  /// epoch. A session stores only one upcoming epoch, so concurrent logouts that spare it all get
  /// the first one's, unless `ARGV[5]` forces a replacement.
  static let keep = Script(
    "keep",
    Fragment.load + Fragment.requireLive + Fragment.thawed + """
      if s.user ~= ARGV[3] then return {'NONE'} end
      call('HDEL', key, '')
      \(Fragment.settle)
      if ARGV[4] ~= '' and (ARGV[5] == '1' or call('HGET', key, 'before') ~= epoch) then
        call('HSET', key, 'coming', ARGV[4], 'before', epoch)
      end
      return {'OK', call('HGET', key, 'coming')}
      """)

  /// Returns how long a session has been in use, its user and its epoch.
  static let duration = Script(
    "duration",
    Fragment.load + """
      local s, refusal = load(redis.pcall)
      if refusal and refusal[1] ~= 'EPOCH' or global ~= '' and s.all ~= global then
        return {'NONE'}
      end
      return {'OK', math.max(0, s.seen - s.created), s.user, s.epoch}
      """)
}
