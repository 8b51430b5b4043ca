// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import Synchronization
import Testing

@testable import Sessions

/// One Redis for all tests of this process; each test has a prefix of its own.
enum SharedRedis {
  private static let topology = Task { try await Topology.single() }
  private static let next = Atomic<Int>(0)

  static func node() async throws -> Node { try await topology.value.initialMaster }
  static func prefix() -> String {
    "t\(next.wrappingAdd(1, ordering: .relaxed).newValue)[*:"
  }
}

/// Where a test's sessions live.
struct Rig: Sendable {
  let node: Node
  var configuration: SessionConfiguration
  /// Each guarded call is run twice, as after a lost reply, and must answer the same.
  let isReplaying: Bool

  func connect() throws -> Runner {
    let client = try node.connectBlocking()
    _ = try client.command(["SELECT", "\(configuration.database)"])
    return Runner(client, configuration, isReplaying: isReplaying)
  }

  /// Runs a body on so many threads with a connection each.
  func parallel<T: Sendable>(
    _ count: Int, _ body: @escaping @Sendable (Int, Runner) throws -> T
  ) async throws -> [T] {
    try await withThrowingTaskGroup(of: T.self) { group in
      for index in 0..<count {
        group.addTask {
          try await LabThread.run {
            let runner = try connect()
            runner.isAlone = false
            return try body(index, runner)
          }
        }
      }
      var results: [T] = []
      for try await result in group { results.append(result) }
      return results
    }
  }
}

/// Gives the body a rig, and asserts afterwards that no key without TTL is left. It then deletes
/// the test's keys: every scan, snapshot and sweep of another test would have to pass over them.
func withSessions(
  replaying isReplaying: Bool = false,
  _ change: (inout SessionConfiguration) -> Void = { _ in },
  _ body: @Sendable (Rig, Runner) async throws -> Void
) async throws {
  var configuration = SessionConfiguration()
  configuration.prefix = SharedRedis.prefix()
  change(&configuration)
  let rig = Rig(
    node: try await SharedRedis.node(), configuration: configuration, isReplaying: isReplaying)
  let runner = try rig.connect()
  try runner.warmUp()
  try await body(rig, runner)
  let keys = try runner.allKeys()
  #expect(try runner.keysWithoutTTL(among: keys) == [])
  _ = try runner.client.command([bytes("DEL"), runner.keys.layout] + keys)
}

/// Carries out an operation's steps on a connection.
final class Runner {
  let client: BlockingClient
  var configuration: SessionConfiguration
  var isReplaying: Bool
  var isConfirming = true
  /// 2027-01-06T08:00:00Z.
  let unixMilliseconds: Int64 = 1_799_222_400_000
  var isFenced = false
  /// The argument of `SESSION.IN` for every command.
  var selector: String?
  var pendingEpochs = PendingEpochs()
  /// Nobody else writes: a read run twice finds the same.
  var isAlone = true
  var random = SystemRandomNumberGenerator()
  private(set) var last: SessionOperation?
  var reads: VersionReads?
  private(set) var hints = SessionHints()
  private(set) var calls: [RedisCall] = []
  private(set) var confirmations = 0
  /// What is done before each call.
  var beforeCall: ((RedisCall) throws -> Void)?
  /// The operation is told so before its call is sent.
  var hasMasterChanged = false
  /// Each call is answered `NOMASTER`.
  var hasNoMaster = false
  /// The next call is a retry after a lost connection.
  var hasLostConnection = false
  /// The number of the call whose write is executed, but answered with `UNREPLICATED`.
  var unreplicatedCall: Int?
  /// Replaces a plain command before it is sent.
  var rewrite: (([[UInt8]]) -> [[UInt8]])?
  /// How far the clock is ahead for scripts, by their first key.
  var clockSkewSeconds: [[UInt8]: Int] = [:]

  init(_ client: BlockingClient, _ configuration: SessionConfiguration, isReplaying: Bool) {
    self.client = client
    self.configuration = configuration
    self.isReplaying = isReplaying
  }

  @discardableResult
  func run(_ arguments: String...) throws -> SessionReply { try run(arguments.map { bytes($0) }) }

  @discardableResult
  func run(_ arguments: [[UInt8]]) throws -> SessionReply {
    let wrapper: [[UInt8]] = selector.map { [bytes("session.in"), bytes($0)] } ?? []
    let words: [[UInt8]] = wrapper + [bytes("session.") + arguments[0]] + arguments.dropFirst()
    let context = SessionContext(configuration, pendingEpochs: pendingEpochs, reads: reads)
    let parsed = RequestArguments.withView(of: words) {
      SessionOperation.parse($0, context, unixMilliseconds: unixMilliseconds, random: &random)
    }
    switch parsed {
    case .refused(let reply): return reply
    case .operation(let operation): return try run(operation)
    }
  }

  @discardableResult
  func run(_ operation: SessionOperation) throws -> SessionReply {
    var operation = operation
    calls = []
    confirmations = 0
    defer {
      last = operation
      if let hint = operation.learned { hints.learn(hint) }
    }
    var step = operation.start(nowMilliseconds: now(), isFenced: isFenced, hints: hints)
    for _ in 0..<100_000 {
      switch step {
      case .call(let call):
        calls.append(call)
        try beforeCall?(call)
        if hasMasterChanged { operation.masterChanged() }
        step = try carryOut(call, for: &operation)
      case .confirm:
        confirmations += 1
        step = operation.confirmed(isConfirming, nowMilliseconds: now())
      case .pause(let milliseconds):
        usleep(UInt32(min(milliseconds, 250) * 1000))
        step = operation.resumed(nowMilliseconds: now())
      case .reply(let reply):
        if let activation = operation.activation { try record(activation) }
        return reply
      }
    }
    throw LabError.failed("an operation without an end")
  }

  private func record(_ activation: Activation) throws {
    var counting = SessionOperation.activating([activation], SessionContext(configuration))
    if case .call(let call) = counting.start(nowMilliseconds: now(), hints: hints) {
      _ = try send(call)
    }
  }

  /// The names of the last command's scripts, without those that ran before another in one write.
  var scripts: [String] { calls.compactMap { $0.script?.name } }

  /// The last command's call of a script.
  func call(of name: String) throws -> RedisCall {
    try #require(calls.first { $0.script?.name == name })
  }

  private func carryOut(_ call: RedisCall, for operation: inout SessionOperation) throws
    -> SessionStep
  {
    if hasNoMaster { return operation.received(.error("NOMASTER none"), nowMilliseconds: now()) }
    let isLost = hasLostConnection
    let isWhole = !(hasMasterChanged || isLost) || call.leadCount == 0
    (hasMasterChanged, hasLostConnection) = (false, false)
    if isLost, call.replay == .once {
      return operation.received(.error("UNCERTAIN the reply was lost"), nowMilliseconds: now())
    }
    if isLost, call.isWrite { operation.writeReplyWasLost() }
    if operation.isOutdated { return operation.received(.null, nowMilliseconds: now()) }
    var leads: [[UInt8]] = []
    call.forEachRequest { request, isLead in if isLead, isWhole { leads.append(Array(request)) } }
    for lead in leads {
      if isReplaying { _ = try sendLead(lead) }
      var reply: [UInt8] = []
      reply.write(try sendLead(lead), .two)
      reply.withUnsafeBytes { operation.receivedLead($0) }
    }
    let first = try sendOnce(call)
    // Others may overwrite its nonce before the retry, so the operation must know of the retry.
    if isReplayed(call), !isAlone {
      operation.writeReplyWasLost()
      if operation.isOutdated { return operation.received(.null, nowMilliseconds: now()) }
    }
    var reply = try replay(call, after: first)
    if calls.count == unreplicatedCall, call.isWrite, !SessionOperation.isRefusal(reply) {
      reply = .error("UNREPLICATED by 0 replicas")
    }
    return operation.received(reply, isWhole: isWhole, nowMilliseconds: now())
  }

  /// Runs all requests of a call without passing the replies to its operation.
  func execute(_ call: RedisCall) throws -> [RESPValue] {
    var leads: [[UInt8]] = []
    call.forEachRequest { request, isLead in if isLead { leads.append(Array(request)) } }
    return try leads.map { try sendLead($0) } + [sendOnce(call)]
  }

  func send(_ call: RedisCall) throws -> RESPValue { try replay(call, after: sendOnce(call)) }

  private func isReplayed(_ call: RedisCall) -> Bool {
    isReplaying && call.replay == .guarded && call.isWrite
  }

  private func replay(_ call: RedisCall, after first: RESPValue) throws -> RESPValue {
    guard isReplayed(call) else { return first }
    let second = try sendOnce(call)
    let words = [first, second].map { $0.elements?.first?.text }
    switch call.script?.name {
    // Its second run finds its nonce and refuses, and the long script reports the first run.
    case "write": return second
    // They tell the time, or what they have found to do.
    case "read", "erase", "move", nil: return second
    // Times come last: the clock's, and the entries' scores.
    case "create", "attach":
      if isAlone { #expect(first.elements?.dropLast() == second.elements?.dropLast()) }
      return second
    case "set" where words == ["OK", "OK"]:
      // What it says of the session besides comes with the first answer alone.
      #expect(first.elements?.prefix(2) == second.elements?.prefix(2))
      return second
    // So many others have written that the first run's nonce may be gone.
    case "set" where !isAlone && words[1] == "MORE": return second
    // A logout between the two runs voids the write: see ``SessionScript/set``.
    case "set" where !isAlone && second == .array([.text("NONE"), .text("logout")]): return second
    case "get", "change":
      // Its times pass, and a grace may end between the two.
      let lasting = [first, second].map { $0.elements?.dropFirst(2).dropLast() }
      if isAlone, words[0] != "MOVED" { #expect(words[0] == words[1]) }
      let count = call.script?.name == "get" ? Int.max : 2
      if isAlone, words[0] == words[1] {
        #expect(lasting[0]?.prefix(count) == lasting[1]?.prefix(count))
      }
      return first
    default:
      // Among others a second run finds what these have done meanwhile.
      let isDeciding = ["commit", "destroy", "end", "logoutall", "set"].contains(call.script?.name)
      if isAlone || isDeciding && words[0] == "OK" { #expect(first == second) }
      return first
    }
  }

  private func sendLead(_ frame: [UInt8]) throws -> RESPValue {
    let words =
      try frame.withUnsafeBytes { try RESPValue.parse($0, from: 0, limits: ScanLimits()) }?
      .value.elements ?? []
    let command = words.map { $0.bulk ?? [] }
    if command[0] == bytes("EVALSHA"), let count = Int(text(command[2])) {
      // A script that no other call has loaded is refused, and then sent by itself.
      guard let script = Self.loaded.withLock({ $0[text(command[1])] }) else {
        return .error("NOSCRIPT No matching script")
      }
      return try evaluate(script, Array(command[3..<3 + count]), Array(command[(3 + count)...]))
    }
    return try client.command(rewrite?(command) ?? command)
  }

  private static let loaded = Mutex<[String: Script]>([:])

  private func sendOnce(_ call: RedisCall) throws -> RESPValue {
    switch call.body {
    case .command(let arguments): return try client.command(rewrite?(arguments) ?? arguments)
    case .script(let script, let keys, let arguments):
      Self.loaded.withLock { $0[script.digest] = script }
      return try evaluate(script, keys, arguments)
    }
  }

  /// Every script of every test is held to the layout: its keys are in one hash slot, and it
  /// touches no other. Only the conversion of key format 1 is exempt.
  private func evaluate(_ script: Script, _ keys: [[UInt8]], _ arguments: [[UInt8]]) throws
    -> RESPValue
  {
    let isExempt = script == LayoutScript.detect || script == LayoutScript.move
    #expect(isExempt || Set(keys.map { SessionKeys.hashTag(of: $0) }).count <= 1, "\(script.name)")
    let rest = [bytes(keys.count)] + keys + arguments
    if let first = keys.first, let seconds = clockSkewSeconds[first] {
      let skewed: String = Self.clock(aheadBy: seconds) + script.source
      return try client.command([bytes("EVAL"), bytes(skewed)] + rest)
    }
    if let digest = Self.checked.withLock({ $0[script] }) {
      let reply = try client.command([bytes("EVALSHA"), digest] + rest)
      guard case .error(let text) = reply, text.hasPrefix("NOSCRIPT") else { return reply }
    }
    let guarded = bytes((isExempt ? "" : Self.declaredKeysOnly) + script.source)
    let digest = try #require(try client.command([bytes("SCRIPT"), bytes("LOAD"), guarded]).bulk)
    Self.checked.withLock { $0[script] = digest }
    return try client.command([bytes("EVALSHA"), digest] + rest)
  }

  private static let checked = Mutex<[Script: [UInt8]]>([:])

  private static func clock(aheadBy seconds: Int) -> String {
    """
    local real = redis.call
    local redis = {pcall = redis.pcall, sha1hex = redis.sha1hex, call = function(name, ...)
      local reply = real(name, ...)
      if name == 'TIME' then reply[1] = reply[1] + (\(seconds)) end
      return reply
    end}

    """
  }

  private static let declaredKeysOnly = """
    local function checked(run)
      return function(name, key, ...)
        if key == nil then return run(name) end
        local isDeclared = name == 'SELECT' or name == 'SCAN' or name == 'PUBLISH'
        for _, declared in ipairs(KEYS) do isDeclared = isDeclared or key == declared end
        if not isDeclared then error('a key that was not handed over: ' .. key) end
        -- Redis 7.2.0 to 7.2.4 pass round numbers to commands in exponent notation.
        local rest = {...}
        for i, value in ipairs(rest) do
          if type(value) == 'number' and value > 0 and value % 1e8 == 0 then
            rest[i] = string.format('%.0fe+8', value / 1e8)
          end
        end
        return run(name, key, unpack(rest))
      end
    end
    local redis = {call = checked(redis.call), pcall = checked(redis.pcall),
      sha1hex = redis.sha1hex, error_reply = redis.error_reply}

    """

  func now() -> Int64 {
    var time = timespec()
    clock_gettime(CLOCK_MONOTONIC, &time)
    return Int64(time.tv_sec) * 1000 + Int64(time.tv_nsec) / 1_000_000
  }
}

extension Runner {
  var keys: SessionKeys { SessionKeys(prefix: configuration.prefix) }

  /// Caches the global epoch, as a daemon has after its first command.
  func warmUp() throws {
    try run("STATS", "ACTIVE")
  }

  func stored(_ id: [UInt8]) throws -> [UInt8] {
    try #require(SessionID(id)).stored(as: configuration.idStorage)
  }

  func sessionKey(_ id: [UInt8]) throws -> [UInt8] { keys.session(try stored(id)) }

  func redis(_ arguments: [UInt8]...) throws -> RESPValue { try client.command(arguments) }

  /// A new session's id.
  func create(_ arguments: String...) throws -> [UInt8] {
    try run([bytes("CREATE")] + arguments.map { bytes($0) }).id
  }

  /// All of the test's keys, but for the one that tells the layout.
  func allKeys() throws -> [[UInt8]] {
    var keys: [[UInt8]] = []
    var seen: Set = [self.keys.layout]
    var cursor = bytes("0")
    repeat {
      let reply = try client.command([
        bytes("SCAN"), cursor, bytes("MATCH"),
        Scan.sessions(self.keys).dropLast(9) + bytes("*"), bytes("COUNT"), bytes("1000"),
      ])
      guard let parts = reply.elements, parts.count == 2, case .bulk(let next) = parts[0],
        let found = parts[1].elements
      else { throw LabError.failed("SCAN: \(reply)") }
      cursor = next
      for case .bulk(let key) in found where seen.insert(key).inserted { keys.append(key) }
    } while cursor != bytes("0")
    return keys
  }

  func keysWithoutTTL(among keys: [[UInt8]]) throws -> [String] {
    try keys.filter { try redis(bytes("PTTL"), $0) == .integer(-1) }
      .map { String(decoding: $0, as: UTF8.self) }
  }

  /// Waits until a condition holds, with a generous deadline.
  func eventually(_ what: String, _ condition: () throws -> Bool) throws {
    let end = now() + 10_000
    while try !condition() {
      guard now() < end else { throw LabError.failed("never: \(what)") }
      usleep(5000)
    }
  }
}

func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }
func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

extension SessionReply {
  subscript(_ name: String) -> RESPValue {
    switch self {
    case .fields(let fields): return fields.first { $0.name == name }?.value ?? .null
    case .value(.map(let pairs)):
      return pairs.first { $0.key.text == name }?.value ?? .null
    case .value, .rows, .error: return .null
    }
  }

  var id: [UInt8] {
    get throws {
      guard case .bulk(let id) = self["id"] else { throw LabError.failed("no id: \(self.word)") }
      return id
    }
  }

  /// The first word of an error; or what else it is.
  var word: String {
    switch self {
    case .error(let text): return String(text.prefix { $0 != " " })
    case .value(.null): return "nil"
    case .value, .fields, .rows: return "answer"
    }
  }

  var rows: [[String: RESPValue]] {
    guard case .rows(_, let rows) = self else { return [] }
    return rows.map { row in
      Dictionary(row.map { ($0.name, $0.value) }, uniquingKeysWith: { first, _ in first })
    }
  }
}

extension SessionOperation {
  /// Reads a command, `arguments[0]` its name.
  static func parse(
    _ arguments: [[UInt8]], _ context: SessionContext, clientDatabase: Int64? = nil,
    random: inout some RandomNumberGenerator
  ) -> Parsed {
    RequestArguments.withView(of: arguments) {
      parse($0, context, clientDatabase: clientDatabase, random: &random)
    }
  }
}

extension RedisCall {
  /// What its frame says.
  var body: Body {
    var call: [UInt8] = []
    forEachRequest { request, isLead in if !isLead { call = Array(request) } }
    let value = try? call.withUnsafeBytes { frame throws(ProtocolError) in
      try RESPValue.parse(frame, from: 0, limits: ScanLimits())?.value
    }
    let words = (value?.elements ?? []).compactMap { word -> [UInt8]? in
      guard case .bulk(let bytes) = word else { return nil }
      return bytes
    }
    guard let script else { return .command(words) }
    return .script(
      script, keys: Array(words[3..<3 + keyCount]), arguments: Array(words[(3 + keyCount)...]))
  }
}
