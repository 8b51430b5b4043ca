// SPDX-License-Identifier: Apache-2.0
import RESP

/// Redis' strings, hashes and sorted sets with their expiry, as far as the session commands use
/// them. Keys, fields and members are text, and values are bytes.
package struct Keyspace {
  private enum Value {
    case string([UInt8])
    case hash([String: [UInt8]])
    case sortedSet([String: Double])
  }

  private struct Entry {
    var value: Value
    var expiry: Int64?
  }

  /// One command, without its name and its key.
  private struct Call {
    let key: String
    let values: [[UInt8]]
    let now: Int64

    var texts: [String] { values.map { String(decoding: $0, as: UTF8.self) } }
  }

  package static let writes: Set<String> = [
    "DEL", "UNLINK", "PEXPIRE", "PEXPIREAT", "SET", "HSET", "HDEL", "HINCRBY", "ZADD", "ZREM",
  ]

  private var entries: [String: Entry] = [:]
  /// How many commands have changed something, and so would be replicated.
  package private(set) var changeCount = 0

  package init() {}

  package var keys: [String] { Array(entries.keys) }

  package func has(_ key: String) -> Bool { entries[key] != nil }

  package mutating func move(_ key: String, to other: inout Keyspace) {
    other.entries[key] = entries.removeValue(forKey: key)
  }

  /// Returns nil for a command that it does not implement.
  ///
  /// - Parameter now: The Unix time in milliseconds.
  package mutating func execute(_ name: String, _ arguments: [[UInt8]], at now: Int64)
    -> RESPValue?
  {
    guard let key = arguments.first.map({ String(decoding: $0, as: UTF8.self) }) else { return nil }
    let call = Call(key: key, values: Array(arguments.dropFirst()), now: now)
    let keys = ["MGET", "EXISTS", "DEL", "UNLINK"].contains(name) ? [key] + call.texts : [key]
    for key in keys where entries[key]?.expiry ?? .max < now { entries[key] = nil }
    switch name {
    case "GET": return string(key)
    case "MGET": return .array(keys.map(string))
    case "SET": return set(call)
    case "EXISTS": return .count(keys.count(where: has))
    case "DEL", "UNLINK":
      let present = keys.filter(has)
      for key in present { store(nil, at: key) }
      return .count(present.count)
    case "PTTL": return .integer(entries[key].map { $0.expiry.map { $0 - now } ?? -1 } ?? -2)
    case "PEXPIRE", "PEXPIREAT": return expire(call, from: name == "PEXPIRE" ? now : 0)
    default: return name.hasPrefix("H") ? hash(name, call) : sortedSet(name, call)
    }
  }

  /// Keeps the key's expiry.
  private mutating func store(_ value: Value?, at key: String) {
    entries[key] = value.map { Entry(value: $0, expiry: entries[key]?.expiry) }
    changeCount += 1
  }

  private static let notAnInteger = RESPValue.error("ERR value is not an integer or out of range")

  private mutating func expire(_ call: Call, from start: Int64) -> RESPValue {
    guard let time = Int64(call.texts[0]) else { return Self.notAnInteger }
    guard has(call.key) else { return .integer(0) }
    entries[call.key]?.expiry = start + time
    store(start + time > call.now ? entries[call.key]?.value : nil, at: call.key)
    return .integer(1)
  }

  private func string(_ key: String) -> RESPValue {
    if case .string(let bytes) = entries[key]?.value { .bulk(bytes) } else { .null }
  }

  private mutating func set(_ call: Call) -> RESPValue {
    let options = Array(call.texts.dropFirst())
    if options.contains(has(call.key) ? "NX" : "XX") { return .null }
    var expiry = options.contains("KEEPTTL") ? entries[call.key]?.expiry : nil
    if let index = options.firstIndex(of: "PX") {
      guard let time = Int64(options[index + 1]) else { return Self.notAnInteger }
      expiry = call.now + time
    }
    store(.string(call.values[0]), at: call.key)
    entries[call.key]?.expiry = expiry
    return .simple("OK")
  }

  private mutating func hash(_ name: String, _ call: Call) -> RESPValue? {
    var fields: [String: [UInt8]] = [:]
    if case .hash(let stored) = entries[call.key]?.value { fields = stored }
    let (names, count) = (call.texts, fields.count)
    func value(_ name: String) -> RESPValue { fields[name].map { .bulk($0) } ?? .null }
    switch name {
    case "HGET": return value(names[0])
    case "HMGET": return .array(names.map(value))
    case "HEXISTS": return .count(fields[names[0]] == nil ? 0 : 1)
    case "HSCAN":
      return .array([.text("0"), .array(fields.keys.sorted().flatMap { [.text($0), value($0)] })])
    case "HSET":
      for index in stride(from: 0, to: names.count, by: 2) {
        fields[names[index]] = call.values[index + 1]
      }
      store(.hash(fields), at: call.key)
      return .count(fields.count - count)
    case "HINCRBY":
      let sum = (value(names[0]).integerValue ?? 0) + (Int64(names[1]) ?? 0)
      fields[names[0]] = Array("\(sum)".utf8)
      store(.hash(fields), at: call.key)
      return .integer(sum)
    case "HDEL":
      for name in names { fields[name] = nil }
      if fields.count < count { store(fields.isEmpty ? nil : .hash(fields), at: call.key) }
      return .count(count - fields.count)
    default: return nil
    }
  }

  private mutating func sortedSet(_ name: String, _ call: Call) -> RESPValue? {
    var scores: [String: Double] = [:]
    if case .sortedSet(let stored) = entries[call.key]?.value { scores = stored }
    let (arguments, before) = (call.texts, scores)
    func score(_ member: String) -> RESPValue {
      scores[member].map { .text("\(Int64($0))") } ?? .null
    }
    func listing(_ members: some Sequence<String>) -> RESPValue {
      let hasScores = arguments.contains("WITHSCORES")
      return .array(members.flatMap { [.text($0)] + (hasScores ? [score($0)] : []) })
    }
    func sorted(_ some: [String: Double]) -> [String] {
      some.sorted { ($0.value, $0.key) < ($1.value, $1.key) }.map(\.key)
    }
    switch name {
    case "ZSCORE": return score(arguments[0])
    case "ZCARD": return .count(scores.count)
    case "ZRANGE":
      let ranks = arguments.prefix(2).compactMap { Int($0) }.map { $0 < 0 ? $0 + scores.count : $0 }
      return listing(sorted(scores).prefix(max(0, ranks[1] + 1)).dropFirst(max(0, ranks[0])))
    case "ZRANGEBYSCORE":
      let bounds = arguments.prefix(2).compactMap { Double($0) }
      let limit = arguments.drop { $0 != "LIMIT" }.compactMap { Int($0) }
      let found = sorted(scores.filter { $0.value >= bounds[0] && $0.value <= bounds[1] })
      return listing(found.dropFirst(limit.first ?? 0).prefix(limit.last ?? .max))
    case "ZADD":
      let option = Double(arguments[0]) == nil ? arguments[0] : nil
      for index in stride(from: option == nil ? 0 : 1, to: arguments.count, by: 2) {
        let (new, member) = (Double(arguments[index]) ?? 0, arguments[index + 1])
        let old = scores[member] ?? new
        scores[member] = option == "NX" ? old : option == "GT" ? max(old, new) : new
      }
    case "ZREM": for member in arguments { scores[member] = nil }
    default: return nil
    }
    if scores != before { store(scores.isEmpty ? nil : .sortedSet(scores), at: call.key) }
    return .count(abs(scores.count - before.count))
  }
}
