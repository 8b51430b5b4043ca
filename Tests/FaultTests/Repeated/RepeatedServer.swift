// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab

/// A Redis on which orders of commands are tried.
struct RepeatedServer {
  private let client: BlockingClient

  init(_ node: Node) throws { client = try node.connectBlocking() }

  /// What one order of commands leaves, and what was answered.
  struct Outcome: CustomStringConvertible {
    let state: RESPValue
    let replies: [RESPValue]

    var description: String { Self.text(state) + " with " + Self.text(.array(replies)) }

    private static func text(_ value: RESPValue) -> String {
      if let elements = value.elements { return "[\(elements.map(text).joined(separator: ", "))]" }
      return String((value.text ?? "\(value)").debugDescription.prefix(60))
    }
  }

  /// Whether a state is what one of these orders leaves. A collection that becomes empty loses its
  /// expiry: its members may be those of one order, and its expiry that of another.
  static func isExplained(_ state: RESPValue, by outcomes: [Outcome]) -> Bool {
    let keys = state.elements ?? []
    func hasExpiry(ofSomeOrder key: [RESPValue]) -> Bool {
      ["hash", "set", "zset"].contains(key[1].text)
        && outcomes.flatMap { $0.state.elements ?? [] }.compactMap(\.elements)
          .contains { $0[0] == key[0] && $0[3] == key[3] }
    }
    return outcomes.contains { outcome in
      (outcome.state.elements ?? []).elementsEqual(keys) { expected, found in
        guard let expected = expected.elements, let found = found.elements else { return false }
        return expected == found
          || expected.dropLast() == found.dropLast() && hasExpiry(ofSomeOrder: found)
      }
    }
  }

  /// Empties it and makes the data.
  func prepare(_ commands: [[[UInt8]]]) throws {
    _ = try client.pipeline([[Array("FLUSHALL".utf8)]] + commands)
  }

  /// What `order` does to these data.
  func outcome(of order: [[[UInt8]]], after before: [[[UInt8]]]) throws -> Outcome {
    try prepare(before)
    let replies = try client.pipeline(order)
    return Outcome(state: try state(), replies: replies)
  }

  /// All that there is, in an order that does not depend on how it came to be. Times are left to
  /// the nearest ten seconds, unless they are far.
  func state() throws -> RESPValue { try client.command(["EVAL", Self.script, "0"]) }

  /// The commands that it knows, subcommands as `XGROUP|SETID`.
  func commandNames() throws -> Set<String> {
    var names: Set<String> = []
    func add(_ command: RESPValue) {
      guard let fields = command.elements, let name = fields.first?.text else { return }
      names.insert(name.uppercased())
      if fields.count > 9 { fields[9].elements?.forEach(add) }
    }
    try client.command(["COMMAND"]).elements?.forEach(add)
    return names
  }

  private static let script = """
    local now = redis.call('TIME')[1] * 1000
    local function time(t)
      if t < 0 then return t end
      if t - now > 2000000000 then return t end
      return math.floor((t - now + 5000) / 10000)
    end
    local function sorted(list, step)
      local parts = {}
      for i = 1, #list, step do
        local words = {}
        for j = i, i + step - 1 do words[#words + 1] = list[j] end
        parts[#parts + 1] = table.concat(words, ' = ')
      end
      table.sort(parts)
      return parts
    end
    local function stream(key)
      local info, what = redis.call('XINFO', 'STREAM', key), {}
      for i = 1, #info, 2 do
        if info[i] == 'last-generated-id' or info[i] == 'max-deleted-entry-id' then
          what[#what + 1] = info[i + 1]
        end
      end
      local groups = {}
      for _, group in ipairs(redis.call('XINFO', 'GROUPS', key)) do
        local fields = {}
        for i = 1, #group, 2 do fields[group[i]] = group[i + 1] end
        local consumers = {}
        for _, consumer in ipairs(redis.call('XINFO', 'CONSUMERS', key, fields.name)) do
          consumers[#consumers + 1] = consumer[2]
        end
        table.sort(consumers)
        local pending = {}
        for _, entry in ipairs(redis.call('XPENDING', key, fields.name, '-', '+', 1000)) do
          pending[#pending + 1] = entry[1] .. ' of ' .. entry[2] .. ' ' .. entry[4]
        end
        groups[#groups + 1] = {fields.name, fields['last-delivered-id'], consumers, pending}
      end
      table.sort(groups, function(a, b) return a[1] < b[1] end)
      return {what, redis.call('XRANGE', key, '-', '+'), groups}
    end
    local function hash(key)
      local parts = sorted(redis.call('HGETALL', key), 2)
      local names = redis.call('HKEYS', key)
      table.sort(names)
      for _, name in ipairs(names) do
        local left = redis.pcall('HPEXPIRETIME', key, 'FIELDS', 1, name)
        if not left.err then parts[#parts + 1] = name .. ' until ' .. time(left[1]) end
      end
      return parts
    end
    -- Bytes 9 to 16 of a HyperLogLog are a cache of its count, and no data (hyperloglog.c).
    local function text(key)
      local value = redis.call('GET', key)
      if value:sub(1, 4) == 'HYLL' then return value:sub(1, 8) .. value:sub(17) end
      return value
    end
    -- The dump of a vector set has numbers that differ each time.
    local function vectors(key)
      local names = redis.call('VRANDMEMBER', key, 1000)
      table.sort(names)
      for i, name in ipairs(names) do names[i] = {name, redis.call('VGETATTR', key, name)} end
      return names
    end
    local read = {
      string = text,
      list = function(key) return redis.call('LRANGE', key, 0, -1) end,
      set = function(key) return sorted(redis.call('SMEMBERS', key), 1) end,
      hash = hash,
      zset = function(key) return redis.call('ZRANGE', key, 0, -1, 'WITHSCORES') end,
      stream = stream,
      vectorset = vectors,
    }
    local keys, all = redis.call('KEYS', '*'), {}
    table.sort(keys)
    for _, key in ipairs(keys) do
      local kind = redis.call('TYPE', key).ok
      local value = read[kind] and read[kind](key) or redis.call('DUMP', key)
      all[#all + 1] = {key, kind, value, time(redis.call('PEXPIRETIME', key))}
    end
    return all
    """
}
