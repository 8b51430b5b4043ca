// SPDX-License-Identifier: Apache-2.0

/// Scripts for keys that may belong to an application. `ARGV[1]` is their database, or empty for
/// the session database.
enum KeyScript {
  /// Returns the `PTTL` of a key, or -2 if the database does not exist.
  static let lifetime = Script(
    "lifetime",
    """
    if ARGV[1] ~= '' and redis.pcall('SELECT', ARGV[1]).err then return -2 end
    return redis.call('PTTL', KEYS[1])
    """)

  /// Returns the `PTTL` of a key. Like ``fetch``, it fails with `WRONGTYPE` unless that is a
  /// string.
  static let stringLifetime = Script(
    "stringlifetime", Fragment.select + "call('STRLEN', key) return call('PTTL', key)")

  /// Writes a marker that keeps a framework's late write from restoring its session. See
  /// `CommandRewrites`.
  static let mark = Script(
    "mark",
    Fragment.select + """
      \(Fragment.allowingSet("key"))
      call('SET', key, '', 'PX', ARGV[2])
      return {'OK'}
      """)

  /// Deletes a framework's session, and returns whether it existed. `ARGV[2]` is an optional
  /// event.
  static let erase = Script(
    "erase",
    """
    if ARGV[1] ~= '' then
      local failure = redis.pcall('SELECT', ARGV[1]).err
      if failure and failure:find('out of range') then return {'OK', 0} end
      if failure then return redis.error_reply(failure) end
    end
    local count = redis.call('DEL', KEYS[1])
    \(Fragment.announce("ARGV[2]"))
    return {'OK', count}
    """)

  /// Returns a framework's session and its TTL, if it has at most `ARGV[2]` bytes.
  static let fetch = Script(
    "fetch",
    Fragment.select + """
      local size = call('STRLEN', key)
      if size > tonumber(ARGV[2]) then
        return redis.error_reply('TOOBIG the value of the key is ' .. size
          .. ' bytes, which exceeds sessions.dataBytes (' .. ARGV[2] .. ' bytes)')
      end
      local value = call('GET', key)
      return value and {'OK', value, call('PTTL', key)} or {'NONE'}
      """)

  /// Runs `SCAN` in another database. `ARGV` continues with the cursor, the pattern and the count.
  static let scan = Script(
    "scan", Fragment.select + "return call('SCAN', ARGV[2], 'MATCH', ARGV[3], 'COUNT', ARGV[4])")

  /// Gives a key the ttl `ARGV[2]`, or removes it, if it still has none. If `ARGV[3]` is 1, skips
  /// a key that is neither a native session nor a tombstone, and returns 0 for it.
  static let fixTTL = Script(
    "mend",
    Fragment.select + """
      if ARGV[3] == '1' and not (\(Fragment.isSession)) and not (call('TYPE', key).ok == 'hash'
        and call('HEXISTS', key, 'gone') + call('HEXISTS', key, 'nonce') == 2) then
        return {'OK', 0}
      end
      if call('PTTL', key) == -1 then
        if ARGV[2] == '' then call('UNLINK', key) else call('PEXPIRE', key, ARGV[2]) end
      end
      return {'OK'}
      """)
}
