// SPDX-License-Identifier: Apache-2.0
import Proxy
import RESP
import Sessions

// Generates requests for every command, with both valid and invalid options and sizes.
extension SimulationRandom {
  /// Returns a request for any command. It is valid RESP, but its arguments may be invalid.
  package mutating func request() -> [[UInt8]] {
    switch number(0...99) {
    case ..<40: knownRequest()
    case ..<55: usualRequest()
    case ..<80: sessionRequest()
    case ..<88: holdfastRequest()
    case ..<95: stateRequest()
    default: [word(), argument(), argument()]
    }
  }

  /// Returns a request for one of the daemon's own commands.
  package mutating func daemonRequest() -> [[UInt8]] {
    chance(70) ? sessionRequest() : holdfastRequest()
  }

  // MARK: Redis commands

  private mutating func knownRequest() -> [[UInt8]] {
    let spec = pick(CommandTable.standard.specs)
    let names = spec.name.split(separator: "|").map { Array($0.utf8) }
    var count = max(0, abs(Int(spec.arity)) - names.count)
    if spec.arity < 0 || chance(10) { count += pick([0, 0, 1, 1, 2, 3, 4, 6, 12]) }
    if chance(5) { count = number(0...3) }
    return names.map { anyCase($0) } + (0..<count).map { _ in argument() }
  }

  /// Returns a request that apps commonly send.
  private mutating func usualRequest() -> [[UInt8]] {
    let line = pick([
      "GET k1", "SET k1 v", "SET k1 v EX 100", "INCR n1", "APPEND k2 x", "DEL k1 k2",
      "SET lock:a t1 NX PX 5000", "SET lock:a t1 NX", "DEL lock:a",
      "SET lock:b t2 NX EX 1099511627",
      "EVAL x 1 lock:a t1", "SET sess:1 v", "DEL sess:1 k1", "HSET sess:1 a b", "SETEX sess:1 10 v",
      "KEYS *", "SCAN 0", "SCAN 0 MATCH * COUNT 10", "WAIT 1 10", "WAIT 0 0", "MGET k1 k2",
      "MSET k1 a k2 b", "CONFIG GET *", "CONFIG GET maxmemory timeout", "INFO", "INFO all",
      "CONFIG SET notify-keyspace-events KEA", "CONFIG GET notify-keyspace-events", "PUBLISH c m",
      "SCRIPT LOAD abc", "EVAL abc 0", "EVALSHA 0000000000000000000000000000000000000000 0",
      "RPUSH q1 a", "BLPOP q1 1", "BLPOP q1 0", "BLPOP q1 0.01", "BRPOP q1 q2 1e300",
      "EXPIRE k1 10",
      "XREAD BLOCK 10 STREAMS s $", "XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "BZMPOP 1 1 z MIN",
      "CLIENT LIST", "CLIENT LIST TYPE normal", "CLIENT LIST ID 1 2", "CLIENT TRACKING ON",
      "CLIENT TRACKING OFF", "TIME", "COMMAND COUNT", "COMMAND INFO get", "HOLDFAST.PING",
    ])
    return line.split(separator: " ").map { Array($0.utf8) }
  }

  /// Returns a request that changes the connection's state.
  private mutating func stateRequest() -> [[UInt8]] {
    let line = pick([
      "MULTI", "EXEC", "DISCARD", "WATCH k1", "UNWATCH", "MULTI", "EXEC", "EXEC x", "SUBSCRIBE c d",
      "UNSUBSCRIBE", "UNSUBSCRIBE c", "PSUBSCRIBE c*", "PUNSUBSCRIBE", "SSUBSCRIBE s",
      "SUNSUBSCRIBE", "MONITOR", "HELLO", "HELLO 2", "HELLO 3", "HELLO 3 SETNAME me",
      "HELLO 3 AUTH default x", "SELECT 0", "SELECT 1", "SELECT 15", "SELECT -1", "RESET",
      "CLIENT REPLY OFF", "CLIENT REPLY ON", "CLIENT REPLY SKIP", "AUTH x", "AUTH default y",
      "HOLDFAST.DURABILITY ASYNC", "HOLDFAST.DURABILITY REPLICATED REPLICAS 1 TIMEOUT 10",
      "HOLDFAST.DURABILITY REPLICATED REPLICAS ALL TIMEOUT 600000", "HOLDFAST.WATCH", "QUIT",
      "SUBSCRIBE __holdfast__:gap", "PING", "PING x", "READONLY",
    ])
    return line.split(separator: " ").map { Array($0.utf8) }
  }

  mutating func anyCase(_ word: [UInt8]) -> [UInt8] {
    chance(10) ? Array(String(decoding: word, as: UTF8.self).lowercased().utf8) : word
  }

  private mutating func argument() -> [UInt8] {
    switch number(0...9) {
    case 0...2: Array(pick(["k1", "k2", "n1", "q1", "lock:a", "sess:1", "h", "s", "*", "c"]).utf8)
    case 3...4: word()
    case 5...6: Array("\(number(-2...20))".utf8)
    case 7: chance(3) ? [UInt8](repeating: 0x79, count: 65_536) : oddText()
    default: oddText()
    }
  }

  /// Returns a keyword that some command accepts as an option.
  private mutating func word() -> [UInt8] { anyCase(Array(pick(Self.options).utf8)) }

  private static let options = [
    "ABSTTL", "AGGREGATE", "ALL", "ALPHA", "AND", "ASC", "ASYNC", "AUTH", "BEFORE", "BLOCK", "BY",
    "BYLEX", "BYSCORE", "CACHING", "CH", "CONNECTION", "COPY", "COUNT", "CURSOR", "DB", "DESC",
    "DRYRUN", "DURATION", "ENFORCE", "EVICT", "EX", "EXAT", "EXCEPT", "FAIL", "FIELDS", "FILTERBY",
    "FLUSH", "FNX", "FORCE", "FREQ", "FROMMEMBER", "FULL", "GET", "GRACE", "GROUP", "GT", "ID",
    "IDLE", "IDLETIME", "INCR", "IP", "JUSTID", "KEEPTTL", "KILL", "LEFT", "LEN", "LIB-NAME",
    "LIMIT", "LOAD", "LT", "MATCH", "MAX", "MAXLEN", "META", "MIN", "MINID", "MKSTREAM", "NO",
    "NOACK", "NOLOOP", "NOMKSTREAM", "NOSAVE", "NOTOUCH", "NX", "OFF", "OK", "ON", "OPTIN",
    "PATTERN", "PERSIST", "PREFIX", "PX", "PXAT", "RANK", "RATE", "REDIRECT", "REJECT", "REMOVE",
    "REPLACE", "REPLICAS", "REPLICATED", "REPORT", "RETRIES", "RETRYCOUNT", "REV", "RIGHT", "SCOPE",
    "SETNAME", "SINCE", "SKIP", "SORT", "STORE", "STREAMS", "SYNC", "TIMEOUT", "TOKEN", "TTL",
    "TYPE",
    "UNIT", "USER", "VERSION", "WAIT", "WEIGHTS", "WITHCODE", "WITHSCORES", "WITHVALUES", "XOR",
    "XX",
    "$", ">", "+", "-", "~", "=", "(1", "[a", "0-0", "1-*", "__sentinel__:hello", "SESSION.GTE",
    "HOLDFAST.NONE", "POST", "Host:", "SENTINEL",
  ]

  // MARK: Holdfast commands

  private static let holdfastNames = CommandTable.standard.specs.map(\.name)
    .filter { $0.hasPrefix("HOLDFAST.") }

  private mutating func holdfastRequest() -> [[UInt8]] {
    // A third of the requests list the current locks.
    let name = chance(33) ? "HOLDFAST.LOCKS" : pick(Self.holdfastNames)
    return [anyCase(Array(name.utf8))] + (0..<pick([0, 0, 0, 1, 2, 2, 4])).map { _ in argument() }
  }

  private mutating func sessionRequest() -> [[UInt8]] {
    let command = pick(SessionCommand.all)
    var words = UsagePattern.of(command).words(&self)
    if chance(12), !words.isEmpty { words[number(0...words.count - 1)] = argument() }
    if chance(5) { words.append(argument()) }
    if chance(4), !words.isEmpty { words.removeLast() }
    words.insert(anyCase(Array(command.name.utf8)), at: 0)
    guard chance(20) else { return words }
    let selector = chance(10) ? oddText() : Array(pick(["shop", "shop@1", "a@9999999999"]).utf8)
    return [anyCase(Array("SESSION.IN".utf8)), selector] + words
  }

  /// Returns a value for a lowercase placeholder in a command's usage string.
  mutating func sessionValue(_ name: Substring) -> [UInt8] {
    if chance(8) { return oddText() }
    switch name {
    case "data", "json":
      return chance(10)
        ? [UInt8](repeating: 0x7A, count: pick([1024, 20_000, 65_536]))
        : Array(pick(["data", "{\"c\":1}"]).utf8)
    case "base": return Array(pick(["data", "{}", "{\"a\":[1]}", "{\"a\":"]).utf8)
    case "uid": return Array(pick(["u1", "u2", "u:3"]).utf8)
    case "id": return Array(pick(FuzzSessions.ids).utf8)
    case "addr", "ip": return Array(pick(["10.0.0.1", "fe80::1", "::ffff:1.2.3.4", "1.2.3"]).utf8)
    case "cidr": return Array(pick(["10.0.0.0/8", "::/0", "10.0.0.0/33"]).utf8)
    case "from": return Array(pick(["2026-01-01", "1970-01-01", "9999-12-31"]).utf8)
    case "to": return Array(pick(["2026-01-09", "1970-12-31", "9999-12-31"]).utf8)
    case "handle": return Array(pick(["0123456789abcdef01234567", "x"]).utf8)
    case "key": return Array(pick(["k1", "session:x", "k2"]).utf8)
    case "t", "token": return Array(pick(["t1", "secret:5", "x"]).utf8)
    case "c": return Array(pick(["0", "5-1", "1-1-1"]).utf8)
    case "p": return Array(pick(["*", "session:*", "PHPREDIS_SESSION:*"]).utf8)
    case "command": return Array(pick(["GET", "SESSION.LOCK", "none"]).utf8)
    default: return Array("\(chance(1) ? 600_000 : pick([1, 2, 5, 100, 1000, 5000]))".utf8)
    }
  }
}

/// The session ids that the fuzzers use.
package enum FuzzSessions {
  package static let ids = (1...4).map { String(repeating: "\($0)", count: 64) }
}

/// Generates arguments from a usage string of `SESSION.HELP`. `[ ]` marks an optional part, ` | `
/// separates alternative sequences, and `a|b` separates alternative arguments.
struct UsagePattern {
  private indirect enum Part {
    case literal(Substring)
    case value(Substring)
    case choice([[Part]], isOptional: Bool)
  }

  private let parts: [[Part]]

  private static let all = Dictionary(
    uniqueKeysWithValues: SessionCommand.all.map { ($0.name, UsagePattern($0.usage)) })

  static func of(_ command: SessionCommand) -> UsagePattern {
    all[command.name] ?? UsagePattern(command.usage)
  }

  private init(_ usage: String) {
    let spaced = usage.map { "[]".contains($0) ? " \($0) " : "\($0)" }.joined()
    var words = spaced.split(separator: " ")[...]
    parts = Self.parse(&words)
  }

  private static func parse(_ words: inout ArraySlice<Substring>) -> [[Part]] {
    var choices: [[Part]] = [[]]
    while let word = words.popFirst() {
      switch word {
      case "]": return choices
      case "[": choices[choices.count - 1].append(.choice(parse(&words), isOptional: true))
      case "|": choices.append([])
      default:
        let either = word.split(separator: "|").map { [part($0)] }
        choices[choices.count - 1].append(.choice(either, isOptional: false))
      }
    }
    return choices
  }

  private static func part(_ word: Substring) -> Part {
    word.first?.isUppercase == true ? .literal(word) : .value(word)
  }

  func words(_ random: inout SimulationRandom) -> [[UInt8]] {
    Self.words(parts, &random)
  }

  private static func words(
    _ choices: [[Part]], _ random: inout SimulationRandom
  ) -> [[UInt8]] {
    random.pick(choices).flatMap { part -> [[UInt8]] in
      switch part {
      case .literal(let word): return [random.anyCase(Array(word.utf8))]
      case .value(let name): return [random.sessionValue(name)]
      case .choice(let choices, let isOptional):
        return isOptional && random.chance(50) ? [] : words(choices, &random)
      }
    }
  }
}
