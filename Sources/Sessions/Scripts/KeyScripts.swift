// SPDX-License-Identifier: Apache-2.0

/// The scripts about keys that are not Holdfast's own, or may not be. `ARGV[1]` is their database,
/// where that is not the one of sessions.
enum KeyScript {
  /// The ttl of a key, as `PTTL` has it; -2 also where there is no such database.
  static let lifetime = Script(
    "lifetime",
    """
    if ARGV[1] ~= '' and redis.pcall('SELECT', ARGV[1]).err then return -2 end
    return redis.call('PTTL', KEYS[1])
    """)

  /// Returns the `PTTL` of a key. Like ``fetch``, it fails with `WRONGTYPE` unless that is a string.
  static let stringLifetime = Script(
    "stringlifetime", Fragment.select + "call('STRLEN', key) return call('PTTL', key)")

  /// Keeps a late write of a framework's from bringing its session back, as `Repairs` has it.
  static let mark = Script(
    "mark",
    Fragment.select + """
      -- First what a Redis allows whose memory is full: behind it, everything is.
      call('DEL', key)
      call('SET', key, '', 'PX', ARGV[2])
      return {'OK'}
      """)

  /// Deletes a framework's session, and answers whether it was there.
  static let erase = Script(
    "erase",
    """
    if ARGV[1] ~= '' then
      local failure = redis.pcall('SELECT', ARGV[1]).err
      if failure and failure:find('out of range') then return {'OK', 0} end
      if failure then return redis.error_reply(failure) end
    end
    return {'OK', redis.call('DEL', KEYS[1])}
    """)

  /// A framework's session and its ttl, if it has at most `ARGV[2]` bytes.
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

  /// A batch of the keys of another database: a cursor, a pattern and a count.
  static let scan = Script(
    "scan", Fragment.select + "return call('SCAN', ARGV[2], 'MATCH', ARGV[3], 'COUNT', ARGV[4])")

  /// Gives a key the ttl `ARGV[2]`, or removes it, if it still has none. If `ARGV[3]` is 1, skips
  /// a key that is neither a native session nor a tombstone, and returns 0 for it.
  static let mend = Script(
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
