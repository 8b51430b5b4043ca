// SPDX-License-Identifier: Apache-2.0

/// Scripts that translate key names while a Redis may have key format 1. See ``KeyLayout``.
enum LayoutScript {
  /// Prepended to a script. Points `KEYS` to where the keys really are, and renames them once that
  /// is allowed. The last `ARGV` is the key prefix, which it removes.
  ///
  /// No other script builds key names. The two formats never share a hash slot, but format 1 was
  /// never used in a cluster.
  static let transition = """
    local moved = 0
    do
      local call, p = redis.call, table.remove(ARGV)
      local layout = call('GET', p .. 'sessions:layout')
      if not layout then
        -- Detect the format from the sessions that expire first and last. An entry without a
        -- session, as left by eviction or FLUSHDB, proves nothing and widens the sample.
        local former, braced, active = 0, 0, p .. 'sessions:active'
        local head = p .. 'sessions:{' .. (active:match('^[^{]*{([^}]+)}') or active) .. '}:'
        local name = call('ZRANGE', head .. 'namespaces', -1, -1)[1]
        for _, size in ipairs({16, 1000}) do
          if former + braced > 0 then break end
          for _, range in ipairs({{0, size - 1}, {-size, -1}}) do
            for _, set in ipairs({active, name and head .. 'active:' .. name}) do
              for _, h in ipairs(call('ZRANGE', set, unpack(range))) do
                former = former + call('EXISTS', p .. 'session:' .. h)
                braced = braced + call('EXISTS', p .. 'session:{' .. h .. '}')
              end
            end
          end
        end
        layout = former == 0 and 'braces' or braced == 0 and 'former' or 'moving'
        redis.pcall('SET', p .. 'sessions:layout', layout, 'PX', \(SessionKeys.lifetimeMillisecondsMax))
      end
      -- An app's key of the same name stays where it is.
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
        return value:match('^%x+:%d+$') or value:match('^freed:') or value:match('^moved[-:]')
      end
      local kinds = {['session:'] = true, ['lock:session:'] = true, ['user::sessions'] = true,
        ['user::epoch'] = true, ['lock:session::wanted'] = true}
      for i, key in ipairs(layout ~= 'braces' and KEYS or {}) do
        local head, name, tail = key:sub(#p + 1):match('^([%a:]+){(.*)}([%a:]*)$')
        if head and kinds[head .. tail] then
          local former = p .. head .. name .. tail
          if layout == 'former' then
            KEYS[i] = former
          -- The former spelling of a name in braces is another name's present one: such a key is
          -- never moved, and gives way to that other name's.
          elseif not name:match('^{.*}$') and isOwn(head .. tail, former) then
            if redis.pcall('RENAME', former, key).err then KEYS[i] = former else moved = moved + 1 end
          end
        end
      end
    end

    """

  /// Runs one command on keys in either format. `ARGV`: its name, and the arguments after the keys.
  static let command = Script(
    movable: "command",
    """
    local words = {ARGV[1], unpack(KEYS)}
    for i = 2, #ARGV do words[#words + 1] = ARGV[i] end
    return redis.call(unpack(words))
    """)

  /// Converts a key and returns whether it did. Fails if the key cannot be renamed.
  static let move = Script(
    "move",
    "local wanted = KEYS[1]\n" + transition + """
      if KEYS[1] ~= wanted then
        return redis.error_reply('ERR Redis refused to rename a key; check that RENAME is allowed')
      end
      return {'OK', moved}
      """)
}
