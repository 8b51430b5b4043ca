// SPDX-License-Identifier: Apache-2.0

/// The steps of ``LayoutUpgrade``. No other script builds key names, but key format 1 was never
/// used in a cluster.
enum LayoutScript {
  private static let lifetime = "'PX', \(SessionKeys.lifetimeMillisecondsMax)"

  /// Returns the layout `KEYS[1]`, or detects it if it is missing. `KEYS[2]` lists the live
  /// sessions, and `KEYS[3]` the namespaces. `ARGV`: the key prefix, and a namespace's list of
  /// sessions without its name.
  ///
  /// It works while Redis rejects writes, and needs no scan, so a new server is used immediately.
  static let detect = Script(
    "layout",
    """
    local call, key, active, p = redis.call, KEYS[1], KEYS[2], ARGV[1]
    local layout = call('GET', key)
    if layout then return {'OK', layout} end
    -- Sample the sessions that expire first and last. An entry without a session, as left by
    -- eviction, proves nothing and widens the sample.
    local name, braced = call('ZRANGE', KEYS[3], -1, -1)[1], 0
    for _, size in ipairs({16, 1000}) do
      if braced > 0 then break end
      for _, range in ipairs({{0, size - 1}, {-size, -1}}) do
        for _, set in ipairs({active, name and ARGV[2] .. name}) do
          for _, h in ipairs(call('ZRANGE', set, unpack(range))) do
            if call('EXISTS', p .. 'session:' .. h) == 1 then return {'OK', 'former'} end
            braced = braced + call('EXISTS', p .. 'session:{' .. h .. '}')
          end
        end
      end
    end
    redis.pcall('SET', key, 'braces', \(lifetime))
    return {'OK', 'braces'}
    """)

  /// Sets the layout `KEYS[1]` to `ARGV[1]`, even at `maxmemory`.
  static let store = Script(
    "storelayout",
    """
    local call, key = redis.call, KEYS[1]
    \(Fragment.allowingSet("key"))
    call('SET', key, ARGV[1], \(lifetime))
    return {'OK'}
    """)

  /// Renames a key of format 1, unless it belongs to an app. `ARGV`: the key prefix, and the result
  /// of ``SessionKeys/parts(ofLegacyKey:)``. Returns the number of renamed keys, and fails if
  /// one cannot be renamed.
  ///
  /// Release 0.1.0 left a regenerated session's lock under the id in the field `former`. That lock
  /// moves to the current id and leaves a redirect, as ``RegenerationScript/commit`` does.
  static let move = Script(
    "move",
    """
    local call, p, moved, isRefused = redis.call, ARGV[1], 0, false
    local function isHeld(value) return value and value:match('^%x+:%d+$') end
    local function isOwn(kind, key)
      local found = call('TYPE', key).ok
      if kind == 'session:' then
        return found == 'hash'
          and call('HEXISTS', key, 'absolute') + call('HEXISTS', key, 'gone') > 0
      elseif kind == 'user::sessions' then
        local first = found == 'zset' and call('ZRANGE', key, 0, 0)[1] or ''
        return first:match('^s:') or first:match('^k%d+:')
      end
      local value = found == 'string' and call('GET', key) or ''
      if kind == 'user::epoch' then return #value == 16 and value:match('^%x+$') end
      return isHeld(value) or value:match('^freed:') or value:match('^moved[-:]')
    end
    local function move(head, name, tail)
      local old, new = p .. head .. name .. tail, p .. head .. '{' .. name .. '}' .. tail
      if isOwn(head .. tail, old) then
        if redis.pcall('RENAME', old, new).err then isRefused = true else moved = moved + 1 end
      end
      return new
    end
    local head, name, tail = unpack(ARGV, 2)
    local key = move(head, name, tail)
    local former = head == 'session:' and moved == 1 and call('HGET', key, 'former')
    if former then
      local old, new = move('lock:session:', former, ''), move('lock:session:', name, '')
      local token, left = call('GET', old), call('PTTL', old)
      if isHeld(token) and left > 0 and not isHeld(call('GET', new)) then
        local till = call('HGET', move('session:', former, ''), 'until') or '0'
        local ms = string.format('%d', left)
        call('SET', new, token, 'PX', ms)
        call('SET', old, 'moved-until:' .. till .. ':' .. p .. 'lock:session:' .. name, 'PX', ms)
      end
    end
    if isRefused then
      return redis.error_reply('ERR Redis refused to rename a key; check that RENAME is allowed')
    end
    return {'OK', moved}
    """)
}
