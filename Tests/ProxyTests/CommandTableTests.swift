// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Foundation
import RESP
import Testing

@testable import Proxy

private let table = CommandTable.standard

/// Calls `body` with a request of these words, as the scanner finds them.
private func withRequest<Result>(
  _ words: [String], _ body: (RequestArguments) throws -> Result
) throws -> Result {
  var bytes = Array("*\(words.count)\r\n".utf8)
  for word in words { bytes += Array("$\(word.utf8.count)\r\n\(word)\r\n".utf8) }
  var scanner = RequestScanner(limits: ScanLimits())
  return try bytes.withUnsafeBytes { frame in
    let request = try scanner.next(in: frame, from: 0)
    try #require(request?.byteCount == bytes.count)
    return try scanner.arguments.withUnsafeBufferPointer {
      try body(RequestArguments(frame: frame, ranges: $0))
    }
  }
}

private func withLine<Result>(
  _ line: String, _ body: (CommandIndex, RequestArguments) throws -> Result
) throws -> Result {
  try withRequest(line.split(separator: " ").map { $0 == "''" ? "" : String($0) }) { request in
    let index = try #require(table.find(request), "\(line) is not known")
    return try body(index, request)
  }
}

private func find(_ name: String, _ subcommand: String? = nil) -> CommandIndex? {
  Array(name.utf8).withUnsafeBytes { name in
    guard let subcommand else { return table.find(name: name, subcommand: nil) }
    return Array(subcommand.utf8).withUnsafeBytes { table.find(name: name, subcommand: $0) }
  }
}

@Suite struct CommandTableRows {
  @Test func everyRowIsUniqueAndConsistent() {
    var names = Set<String>()
    for (place, spec) in table.specs.enumerated() {
      #expect(names.insert(spec.name).inserted, "\(spec.name) is there twice")
      #expect(spec.name == spec.name.uppercased())
      #expect(spec.arity != 0)
      let words = spec.name.split(separator: "|")
      #expect(abs(Int(spec.arity)) >= words.count, "\(spec.name)")
      let index = find(String(words[0]), words.count > 1 ? String(words[1]) : nil)
      #expect(index == CommandIndex(rawValue: UInt16(place)), "\(spec.name)")
      let facts = table.facts(CommandIndex(rawValue: UInt16(place)))
      #expect(facts.route == spec.route && facts.replay == spec.replay)
      #expect(facts.arity == spec.arity && facts.isWrite == spec.isWrite)
      #expect(facts.keys == spec.keys)
      #expect(facts.isClassedByArguments == spec.isClassedByArguments)
    }
    #expect(table.count == table.specs.count)
  }

  @Test func keyPositionsFitTheArity() {
    for spec in table.specs {
      let least = abs(Int(spec.arity))
      // `SUNSUBSCRIBE` may come without any.
      #expect(Int(spec.keys.first) < least || spec.name == "SUNSUBSCRIBE", "\(spec.name)")
      #expect(Int(spec.keys.countAt) < least, "\(spec.name)")
      #expect((spec.keys.first == 0) == (spec.keys.step == 0), "\(spec.name)")
      #expect(spec.keys.last <= 0 || spec.keys.last >= spec.keys.first, "\(spec.name)")
    }
  }

  /// What changes data is no read, but for a cached count and for arguments that say so.
  @Test func writesAreNotReads() {
    for spec in table.specs where spec.isWrite && spec.name != "PFCOUNT" {
      #expect(spec.replay != .read, "\(spec.name)")
    }
  }

  /// No Redis command carries a token; what waits takes away, and is never sent twice.
  @Test func retryClassesMatchRoutes() {
    for spec in table.specs {
      #expect(spec.replay != .guarded, "\(spec.name)")
      switch spec.route {
      case .pinned, .pinnedOnly, .forbidden: #expect(spec.replay == .once, "\(spec.name)")
      case .local(.unknownSubcommand): #expect(!spec.isWrite, "\(spec.name)")
      case .local, .session: #expect(spec.replay == .read && !spec.isWrite, "\(spec.name)")
      case .pass, .refused: break
      }
    }
  }

  /// The texts go into an error line.
  @Test func refusalsAreOneLineOfText() {
    for spec in table.specs {
      let text: StaticString
      switch spec.route {
      case .refused(let alternative): text = alternative
      case .forbidden(let reason): text = reason
      case .pass, .local, .session, .pinned, .pinnedOnly: continue
      }
      let line = text.withUTF8Buffer { Array($0) }
      #expect(line.count > 10 && line.count < 100, "\(spec.name)")
      #expect(line.allSatisfy { $0 >= 0x20 && $0 < 0x7F }, "\(spec.name)")
    }
  }

  @Test func everyLocalCommandHasARow() {
    // The daemon's own command is found elsewhere; the others must have a way in.
    for command in LocalCommand.allCases where command != .holdfastPing {
      #expect(table.specs.contains { $0.route == .local(command) }, "\(command)")
    }
  }

  /// What one version's `COMMAND` says: the file, and how many commands it has.
  static let versions = [
    ("redis-6.2-commands.txt", 222), ("redis-7.0-commands.txt", 366),
    ("redis-8.2-commands.txt", 385), ("valkey-8.1-commands.txt", 379),
    ("valkey-9.1-commands.txt", 399),
  ]

  /// Where versions differ, the table takes all forms and leaves the error to Redis.
  @Test(arguments: versions) func tableMatchesRecordedServerCommands(_ name: String, _ count: Int)
    throws
  {
    let commands = try fixture(name)
    try #require(commands.count == count)
    for command in commands {
      let words = command.name.split(separator: "|").map(String.init)
      let index = try #require(find(words[0], words.count > 1 ? words[1] : nil), "\(command.name)")
      let spec = table[index]
      #expect(spec.name == command.name)
      let admits = spec.arity < 0 && -spec.arity <= abs(command.arity)
      #expect(spec.arity == command.arity || admits, "\(spec.name)")
      // In Redis 6.2 a container is one command, with the keys and marks of its subcommands.
      guard !table.facts(index).isContainer else { continue }
      // What is answered here is marked by nobody.
      if case .local = spec.route {
        #expect(!spec.isWrite, "\(spec.name)")
      } else {
        #expect(spec.isWrite == (command.mark != "-"), "\(spec.name)")
      }
      let keys = [spec.keys.first, spec.keys.last, spec.keys.step].map(String.init)
      #expect(keys == command.keys, "\(spec.name)")
    }
  }

  /// No arity is wider than that of any version.
  @Test func everyArityMatchesSomeServerVersion() throws {
    var arities: [String: Set<Int16>] = [:]
    for (name, _) in Self.versions {
      for command in try fixture(name) { arities[command.name, default: []].insert(command.arity) }
    }
    for spec in table.specs {
      #expect(arities[spec.name]?.contains(spec.arity) ?? true, "\(spec.name)")
    }
  }

  /// What no server of the tests has: the daemon's own, and what is known by documentation alone.
  @Test func commandsAbsentFromRecordedServersAreListed() throws {
    var known = Set<String>()
    for (name, _) in Self.versions { known.formUnion(try fixture(name).map(\.name)) }
    let own = ["SESSION.", "HOLDFAST."]
    let added = Set(table.specs.map(\.name)).subtracting(known).filter { name in
      !own.contains { name.hasPrefix($0) }
    }
    #expect(
      added == [
        // Vector sets are a module that comes with Redis 8.
        "VADD", "VCARD", "VDIM", "VEMB", "VGETATTR", "VINFO", "VISMEMBER", "VLINKS", "VRANDMEMBER",
        "VRANGE", "VREM", "VSETATTR", "VSIM",
        // Redis 8.4 and 8.6; SFLUSH has never been in a release.
        "CLUSTER|MIGRATION", "DELEX", "DIGEST", "SFLUSH", "TRIMSLOTS", "HOTKEYS", "HOTKEYS|GET",
        "HOTKEYS|HELP", "HOTKEYS|RESET", "HOTKEYS|START", "HOTKEYS|STOP", "XCFGSET", "XIDMPRECORD",
        // Redis 8.8 and 8.10
        "ARCOUNT", "ARDEL", "ARDELRANGE", "ARGET", "ARGETRANGE", "ARGREP", "ARINFO", "ARINSERT",
        "ARLASTITEMS", "ARLEN", "ARMGET", "ARMSET", "ARNEXT", "AROP", "ARRING", "ARSCAN", "ARSEEK",
        "ARSET", "INCREX", "XNACK", "BACKUP", "BACKUP|ABORT", "BACKUP|CLEANUP", "BACKUP|HELP",
        "BACKUP|LIST", "BACKUP|SEAL", "BACKUP|START", "BACKUP|STATUS", "BLMOVEM", "LMOVEM",
        "HIMPORT", "HIMPORT|DISCARD", "HIMPORT|DISCARDALL", "HIMPORT|PREPARE", "HIMPORT|SET",
        "SDIFFCARD", "SUNIONCARD",
        // Redis 8.12
        "BITRANGEINTARRAY", "BLESS", "BLESS|CLEAR", "BLESS|GET", "BLESS|HELP", "BLESS|SCAN",
        "BLESS|SET", "BZMOVE", "SADDEX", "SEXPIRE", "SEXPIREAT", "SEXPIRETIME", "SPERSIST",
        "SPEXPIRE", "SPEXPIREAT", "SPEXPIRETIME", "SPTTL", "STTL", "ZMOVE", "ZMOVEMEMBER",
      ])
  }

  private struct RecordedCommand {
    let name: String
    let arity: Int16
    let mark: String
    let keys: [String]
  }

  private func fixture(_ name: String) throws -> [RecordedCommand] {
    let folder = #filePath.split(separator: "/").dropLast().joined(separator: "/")
    let text = try String(contentsOfFile: "/\(folder)/Fixtures/\(name)", encoding: .utf8)
    return try text.split(separator: "\n").filter { !$0.hasPrefix("#") }.map { line in
      let fields = line.split(separator: " ").map(String.init)
      try #require(fields.count == 6)
      return RecordedCommand(
        name: fields[0], arity: try #require(Int16(fields[1])), mark: fields[2],
        keys: Array(fields[3...]))
    }
  }
}

@Suite struct CommandTableLookup {
  @Test(arguments: ["get", "GET", "Get", "gEt"])
  func anyCase(_ name: String) throws {
    #expect(table[try #require(find(name))].name == "GET")
  }

  @Test func anyCaseOfEveryName() throws {
    for spec in table.specs {
      let words = spec.name.split(separator: "|").map(String.init)
      let subcommand = words.count > 1 ? words[1] : nil
      let lower = try #require(find(words[0].lowercased(), subcommand?.lowercased()))
      #expect(table[lower].name == spec.name)
      var isUpper = false
      func mixed(_ word: String) -> String {
        word.map { letter -> String in
          isUpper.toggle()
          return isUpper ? letter.uppercased() : letter.lowercased()
        }.joined()
      }
      let other = try #require(find(mixed(words[0]), subcommand.map(mixed)))
      #expect(table[other].name == spec.name)
    }
  }

  @Test(
    arguments: [
      "", " ", "GE", "GETT", "GET ", " GET", "GET\0", "\0GET", "G\0T", "SENTINEL", "JSON.GET",
      "CLIENT|ID", "ENCODING", "SETNAME", "GETRANG\u{65}\u{301}", "G\u{C5}\u{94}",
      // Neighbours of letters in ASCII: folding must not take one for the other.
      "EVAL\u{7F}RO", "EVAL?RO", "@ET", "`ET", "HE{{O", "RESTORE\rASKING",
      "GEORADIUSBYMEMBER_ROXXXX", "GEORADIUSBYMEMBER_ROXXXXX",
      String(repeating: "A", count: 5000),
    ])
  func unknownNames(_ name: String) {
    #expect(find(name) == nil)
    #expect(find(name, "ID") == nil)
  }

  /// A container answers for a subcommand that is not known, a plain command for any argument.
  @Test(
    arguments: [
      ("CLIENT", "NONSENSE", "CLIENT"), ("client", "", "CLIENT"), ("CONFIG", "GETT", "CONFIG"),
      ("XGROUP", "ENCODING", "XGROUP"), ("OBJECT", "encoding", "OBJECT|ENCODING"),
      ("config", "gEt", "CONFIG|GET"), ("GET", "ENCODING", "GET"),
      ("COMMAND", "Docs", "COMMAND|DOCS"),
      ("CLIENT", "SETNAME\0", "CLIENT"), ("CLIENT", "CLIENT", "CLIENT"),
      ("CLUSTER", "count-failure-reports", "CLUSTER|COUNT-FAILURE-REPORTS"),
      ("MEMORY", "malloc-stats", "MEMORY|MALLOC-STATS"),
    ])
  func subcommands(_ name: String, _ subcommand: String, _ found: String) throws {
    #expect(table[try #require(find(name, subcommand))].name == found)
  }

  @Test func findsContainerWithoutSubcommand() throws {
    for name in ["CLIENT", "CONFIG", "OBJECT", "XINFO", "FUNCTION", "COMMAND", "ACL"] {
      #expect(table[try #require(find(name))].name == name)
    }
  }

  @Test func noArgumentsAtAll() {
    let nothing = RequestArguments(
      frame: UnsafeRawBufferPointer(start: nil, count: 0),
      ranges: UnsafeBufferPointer<ArgumentRange>(start: nil, count: 0))
    #expect(table.find(nothing) == nil)
    #expect(nothing.argument(0) == nil)
  }

  /// Random bytes are compared with a plain search by string.
  @Test(arguments: TestRun.seeds([7], exploring: 5)) func randomNames(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let names = Set(table.specs.map(\.name).filter { !$0.contains("|") })
    let alphabet = Array("acegstxzACEGSTXZ_-\0\u{7F}@[`{".utf8) + [0x80, 0xE1, 0xFF]
    for _ in 0..<100_000 {
      let length = Int.random(in: 0...30, using: &random)
      let name = (0..<length).map { _ in
        alphabet[Int.random(in: 0..<alphabet.count, using: &random)]
      }
      let upper = name.map { $0 >= 0x61 && $0 <= 0x7A ? $0 - 0x20 : $0 }
      let found = name.withUnsafeBytes { table.find(name: $0, subcommand: $0) }
      #expect((found != nil) == names.contains(String(decoding: upper, as: UTF8.self)))
    }
  }
}

@Suite struct CommandTableArguments {
  /// A line, its class, its route.
  static let cases: [(String, ReplayClass, Route)] = CommandCases.classes + CommandCases.routes

  @Test(arguments: cases.indices)
  func classAndRoute(_ place: Int) throws {
    let (line, replay, route) = Self.cases[place]
    try withLine(line) { index, request in
      #expect(table.replayClass(of: index, arguments: request) == replay, "\(line)")
      #expect(table.route(of: index, arguments: request) == route, "\(line)")
    }
  }

  @Test func coversAtLeast150Cases() {
    #expect(Self.cases.count >= 150)
  }

  /// Arguments that make no sense must not trap, whatever the rule.
  @Test(arguments: TestRun.seeds([11], exploring: 20))
  func randomArgumentsAreHarmless(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    let words = [
      "STORE", "NX", "GET", "BLOCK", "STREAMS", "COUNT", "KEYS", "REPLACE", "9223372036854775807",
      "-9223372036854775808", "-1", "0", "3", "", "a", "b", "ON", "OFF", "FIELDS", "BY", "LIMIT",
      "AUTH2", "GROUP", "CH", "IDS", "EX", "KEEPTTL", "MAXLEN", "~", "ACKED", "DB", "*", "a*b", "$",
      "__sentinel__:hello",
    ]
    for spec in table.specs {
      for _ in 0..<40 {
        let count = Int.random(in: 0...8, using: &random)
        let arguments = (0..<count).map { _ in
          words[Int.random(in: 0..<words.count, using: &random)]
        }
        let name = spec.name.split(separator: "|").map(String.init)
        try withRequest(name + arguments) { request in
          let index = try #require(table.find(request))
          let replay = table.replayClass(of: index, arguments: request)
          #expect(spec.isClassedByArguments || replay == table[index].replay)
          let route = table.route(of: index, arguments: request)
          if !table.facts(index).isRoutedByArguments {
            #expect(route == table[index].route)
          }
          var keyCount = 0
          table.forEachKey(of: index, arguments: request) { _ in keyCount += 1 }
          #expect(keyCount <= request.count + 1)
          _ = table.understandsKeys(of: index, arguments: request)
          table.forEachKeyPattern(of: index, arguments: request) { #expect($0.count < 40) }
        }
      }
    }
  }

  @Test(
    arguments: [
      ("GET a", "a"), ("get", ""), ("MGET a b c", "a b c"), ("MSET a 1 b 2", "a b"),
      ("MSET a 1 b", "a b"), ("RENAME a b", "a b"), ("DEL a a", "a a"), ("PING", ""),
      ("BLPOP a b 0", "a b"), ("BLPOP 0", ""), ("BITOP AND d a b", "d a b"),
      ("OBJECT ENCODING a", "a"), ("XGROUP CREATE s g $", "s"), ("MEMORY USAGE a SAMPLES 5", "a"),
      ("EVAL x 2 a b c", "a b"), ("EVAL x 0 a", ""), ("EVAL x 9 a b", "a b"), ("EVAL x -1 a", ""),
      ("EVAL x 2x a b", ""), ("EVAL x 9223372036854775807 a", "a"), ("EVAL x", ""),
      ("FCALL f 1 a b", "a"), ("ZUNION 2 a b WITHSCORES", "a b"), ("LMPOP 1 a LEFT", "a"),
      ("ZUNIONSTORE d 2 a b WEIGHTS 1 2", "d a b"), ("BLMPOP 0 2 a b LEFT", "a b"),
      ("XREAD COUNT 1 BLOCK 5 STREAMS a b 0 0", "a b"), ("XREAD STREAMS a 0", "a"),
      ("XREADGROUP GROUP STREAMS c STREAMS a >", "a"), ("XREAD STREAMS", ""), ("XREAD COUNT", ""),
      ("XREAD STREAMS a b 0", "a"), ("SORT a", "a"), ("SORT a GET STORE BY x STORE d", "a d"),
      ("SORT a LIMIT 0 1 store d", "a d"), ("GEORADIUS k 1 2 3 m STORE d", "k d"),
      ("GEORADIUSBYMEMBER k STORE 3 m COUNT 2 STOREDIST d", "k d"),
      ("MIGRATE h 1 k 0 5", "k"), ("MIGRATE h 1 '' 0 5 AUTH KEYS KEYS a b", " a b"),
      ("MIGRATE h 1 '' 0 5 COPY AUTH2 KEYS KEYS keys a", " a"), ("SCAN 0", ""),
      ("SPUBLISH c m", "c"), ("WATCH a b", "a b"), ("SINTERCARD 2 a b LIMIT 1", "a b"),
      ("MSETEX 2 a 1 b 2 EX 5", "a b"), ("MSETEX 1 a 1 b 2", "a"), ("MSETEX 9 a 1 b", "a b"),
      ("MSETEX 9223372036854775807 a 1", "a"), ("MSETEX -1 a 1", ""), ("MSETEX 1", ""),
      ("HGETDEL a FIELDS 1 f", "a"), ("XREADGROUP GROUP g c CLAIM 5 STREAMS a b > >", "a b"),
      ("BLESS SET a NO-EVICT", "a"), ("BZMOVE a b MIN 0", "a b"),
    ])
  func keys(_ line: String, _ expected: String) throws {
    try withLine(line) { index, request in
      var keys: [String] = []
      table.forEachKey(of: index, arguments: request) {
        keys.append(String(decoding: $0, as: UTF8.self))
      }
      #expect(keys.joined(separator: " ") == expected)
    }
  }

  @Test(
    arguments: [
      ("GET", true), ("XREAD", true), ("MSET", true), ("ZUNION", true), ("EVAL", false),
      ("EVAL_RO", false), ("SORT", false), ("SORT_RO", false), ("SCAN", false), ("DBSIZE", false),
      ("RANDOMKEY", false), ("FLUSHALL", false), ("MIGRATE", true), ("SWAPDB", false),
      ("MSETEX", true), ("DELIFEQ", true), ("STRALGO", false), ("HSETEX", true),
    ])
  func knowsWhichCommandsDeclareTheirKeys(_ name: String, _ expected: Bool) throws {
    #expect(table.facts(try #require(find(name))).namesItsKeys == expected)
  }

  @Test(
    arguments: [
      ("FLUSHALL", Route.pass), ("MONITOR", .pinned(.subscription)),
      ("CLIENT LIST", .local(.clientList)),
      ("CONFIG SET a b", .pass), ("SYNC", CommandCases.forbidden), ("GET a", .pass),
      ("PING", .local(.ping)),
      ("PUBLISH __sentinel__:hello x", CommandCases.forbidden),
      ("CLIENT PAUSE 1", CommandCases.forbidden),
      ("FUNCTION RESTORE x", .pass),
      ("FUNCTION RESTORE __sentinel__:hello", CommandCases.forbidden),
      ("SCRIPT KILL", .pinned(.interrupt)), ("FUNCTION KILL", .pinned(.interrupt)),
      ("SHUTDOWN NOSAVE", .pinned(.interrupt)), ("PFSELFTEST", .pass),
    ])
  func routesExplicitlyAllowedCommands(_ line: String, _ expected: Route) throws {
    try withLine(line) { index, request in
      #expect(table.openedRoute(of: index, arguments: request) == expected)
    }
  }

  @Test(
    arguments: [
      ("0", Int64(0)), ("7", 7), ("-7", -7), ("9223372036854775807", .max),
      ("-9223372036854775808", .min), ("9223372036854775808", nil), ("-9223372036854775809", nil),
      ("99999999999999999999", nil), ("999999999999999999999", nil), ("", nil), ("-", nil),
      ("-0", nil), ("00", nil), ("01", nil), ("+1", nil), (" 1", nil), ("1 ", nil), ("1x", nil),
      ("1.0", nil), ("0x1", nil),
    ])
  func integers(_ text: String, _ expected: Int64?) throws {
    try withRequest(["GET", text]) { #expect($0.integer(1) == expected) }
  }

  @Test func keywordsInAnyCase() throws {
    try withRequest(["set", "NX", "nx", "nX", "n", "nxx", ".X", "\u{4E}\u{18}"]) { request in
      #expect((1...3).allSatisfy { request.matches($0, "NX") })
      #expect(!(4...8).contains { request.matches($0, "NX") })
      #expect(!request.matches(-1, "NX"))
      #expect(request.integer(8) == nil && !request.areEqual(1, 8))
      #expect(request.areEqual(1, 1) && !request.areEqual(1, 2))
    }
  }
}
