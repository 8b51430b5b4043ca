// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Sessions

/// Gives a fake node what the scenarios need from Redis 7.0: lists, scripts, functions, `WAIT`,
/// replication offsets, and the rejections while it loads, lacks replicas or cannot save.
///
/// The offset is the number of writes. A list is stored as its elements, each followed by a comma.
final class SimulatedRedis: FakeCommands {
  static let loading = "LOADING Redis is loading the dataset in memory"
  private static let diskFull = "MISCONF Errors writing to the AOF file: No space left on device"
  private static let noReplicas = "NOREPLICAS Not enough good replicas to write."
  /// `min-replicas-max-lag`.
  private static let lagMillisecondsMax: Int64 = 10_000
  private static let writes: Set<String> = [
    "SET", "APPEND", "EXPIRE", "RPUSH", "LPOP", "BLPOP", "FCALL", "INCR", "ZREM", "ZADD",
  ]
  private static let allowedWhileLoading: Set<String> = [
    "HELLO", "INFO", "ROLE", "CLIENT", "CONFIG", "SELECT", "RESET", "MULTI", "EXEC", "DISCARD",
    "WATCH", "UNWATCH", "SUBSCRIBE", "UNSUBSCRIBE", "PUBLISH",
  ]

  private struct Blocked {
    let connection: FakeConnection
    let deadline: Int64
    /// For `WAIT`; nil for a pop.
    var wanted: (count: Int, offset: Int)?
  }

  /// The state of a replica's link to its master, by the kind of its last synchronization.
  enum MasterLink { case down, full, partial }

  let node: ModelNode
  let server: FakeMaster
  var restartedAt: Int64?
  var masterLink = MasterLink.down
  /// The connected replicas by port, with their last acknowledgment. A replica that waits for its
  /// snapshot has no offset.
  var replicas: [Int: (offset: Int?, time: Int64)] = [:]
  /// Delivers a message to the subscribers of all nodes that it reaches.
  var broadcast: ((_ channel: String, _ text: String) -> Void)?
  lazy var lua = LuaInterpreter()
  private let minReplicas: Int
  private var sources: [String: String] = [:]
  private var blocked: [Blocked] = []
  private(set) var now: Int64 = 0

  init(_ node: ModelNode, minReplicas: Int) {
    self.node = node
    server = node.server
    self.minReplicas = minReplicas
    server.commands = self
  }

  var offset: Int { node.offset }
  var acceptsReplicas: Bool { node.isAlive && node.isMaster && !node.isLoading }

  var connectedReplicas: [ConnectedReplica] {
    replicas.sorted { $0.key < $1.key }.map { port, replica in
      ConnectedReplica(
        address: node.address(of: port),
        offset: replica.offset.map { UInt64($0) },
        lagSeconds: replica.offset == nil ? 0 : UInt32(clamping: (now - replica.time) / 1000))
    }
  }

  func advanceOffset() { server.store.executed.append("") }

  /// Answers the blocked commands that can be answered.
  func advance(to now: Int64) {
    self.now = now
    guard !server.isFrozen, !blocked.isEmpty else { return }
    blocked.removeAll { entry in
      let connection = entry.connection
      // `CLIENT UNBLOCK` clears `blockedOn`.
      guard !connection.isGone, !connection.isAbandoned, let key = connection.blockedOn else {
        return true
      }
      guard let reply = reply(to: entry, key: key) else { return false }
      connection.blockedOn = nil
      connection.outbox.write(reply, connection.version)
      if case .error = reply { connection.close() }
      return true
    }
  }

  private func reply(to entry: Blocked, key: String) -> RESPValue? {
    guard server.role == "master" else {
      return .error("UNBLOCKED force unblock from blocking operation, instance state changed")
    }
    if let wanted = entry.wanted {
      let count = replicas.values.count { $0.offset ?? -1 >= wanted.offset }
      return count >= wanted.count || now >= entry.deadline ? .count(count) : nil
    }
    if let job = pop(key) { return .array([.text(key), .text(job)]) }
    return now >= entry.deadline ? .null : nil
  }

  // MARK: Commands

  var writeRejection: String? {
    guard server.role == "master" else { return FakeConnection.readOnly }
    if node.isDiskFull { return Self.diskFull }
    let good = replicas.values.count {
      $0.offset != nil && now - $0.time <= Self.lagMillisecondsMax
    }
    return good < minReplicas ? Self.noReplicas : nil
  }

  func rejection(of command: [String]) -> String? {
    if node.isLoading, !Self.allowedWhileLoading.contains(command[0]) { return Self.loading }
    if node.isDiskFull, command[0] == "PING" { return Self.diskFull }
    return Self.writes.contains(command[0]) ? writeRejection : nil
  }

  func execute(_ command: [String], on connection: FakeConnection) -> Bool {
    switch command[0] {
    case "WAIT":
      block(connection, on: FakeConnection.wait, for: Int64(command[2]) ?? 0)
      blocked[blocked.count - 1].wanted = (Int(command[1]) ?? 0, offset)
    case "BLPOP": block(connection, on: command[1], for: Int64((Double(command[2]) ?? 0) * 1000))
    default:
      guard let reply = reply(to: command, raw: connection.request) else { return false }
      connection.outbox.write(reply, connection.version)
    }
    return true
  }

  private func block(_ connection: FakeConnection, on key: String, for milliseconds: Int64) {
    connection.blockedOn = key
    blocked.append(Blocked(connection: connection, deadline: now + milliseconds))
  }

  private func reply(to command: [String], raw request: [UInt8]) -> RESPValue? {
    // The session commands' values can be binary.
    func arguments() -> [[UInt8]] {
      (request.withUnsafeBytes { RESPValue(reply: $0) }?.elements ?? []).compactMap {
        if case .bulk(let bytes) = $0 { bytes } else { nil }
      }
    }
    if command[0] == "TIME" || command.count > 1 && Self.isSessionKey(command[1]) {
      return runSessionCommand(arguments())
    }
    switch command[0] {
    case "GET": return self[command[1]].map { .text($0) } ?? .null
    case "MGET":
      let values = command.dropFirst().map { self[$0] }
      return .array(values.map { value in value.map { .text($0) } ?? .null })
    case "INCR":
      let next = (self[command[1]].flatMap { Int($0) } ?? 0) + 1
      self[command[1]] = "\(next)"
      return .count(next)
    case "EXISTS": return .count(command.dropFirst().count { self[$0] != nil })
    case "SET":
      self[command[1]] = command[2]
      return .simple("OK")
    case "APPEND": return append(command[2], to: command[1])
    case "RPUSH": return append(command[2] + ",", to: command[1])
    case "LPOP": return pop(command[1]).map { .text($0) } ?? .null
    case "EXPIRE": return .error("ERR value is not an integer or out of range")
    case "PUBLISH": return publish(command[2], on: command[1])
    case "INFO" where command == ["INFO", "replication"]: return .text(replicationInfo)
    case "SCRIPT" where command[1] == "LOAD": return .text(load(command[2]))
    case "EVAL", "EVALSHA", "FCALL": return call(command, arguments)
    default: return nil
    }
  }

  func publish(_ text: String, on channel: String) -> RESPValue {
    if let broadcast {
      broadcast(channel, text)
    } else {
      server.publish(channel, text)
      if server.role == "master" { advanceOffset() }
    }
    return .integer(0)
  }

  subscript(key: String) -> String? {
    get { server.store.values[0]?[key] }
    set {
      server.store.values[0, default: [:]][key] = newValue
      advanceOffset()
    }
  }

  private func append(_ text: String, to key: String) -> RESPValue {
    self[key] = (self[key] ?? "") + text
    return .integer(1)
  }

  private func pop(_ key: String) -> String? {
    guard let list = self[key], let comma = list.firstIndex(of: ",") else { return nil }
    let rest = list[comma...].dropFirst()
    self[key] = rest.isEmpty ? nil : String(rest)
    return String(list[..<comma])
  }

  private var replicationInfo: String {
    let lines = replicas.sorted { $0.key < $1.key }.enumerated().map { index, replica in
      let state = replica.value.offset.map { "online,offset=\($0)" } ?? "wait_bgsave,offset=0"
      let host = node.address(of: replica.key).host
      return "slave\(index):ip=\(host),port=\(replica.key),state=\(state)"
    }
    let link = [
      "master_link_status:\(masterLink == .down ? "down" : "up")",
      "master_replid2:\(masterLink == .partial ? 1 : 0)",
    ]
    return
      (["role:\(server.role)"] + (server.role == "master" ? lines : link) + [
        "master_repl_offset:\(offset)", "",
      ])
      .joined(separator: "\r\n")
  }

  // MARK: Scripts

  private func load(_ source: String) -> String {
    let digest = Array(source.utf8).withUnsafeBytes(Script.digest(of:))
    server.scripts.insert(digest)
    sources[digest] = source
    return digest
  }

  /// Runs a session script. Imitates an app's script, a rewritten `SET` and the barrier.
  private func call(_ command: [String], _ arguments: () -> [[UInt8]]) -> RESPValue {
    guard command.count > 3 else {
      return .error("ERR Number of keys can't be greater than number of args")
    }
    let (key, argument) = (command[3], command[command.count - 1])
    if command[0] == "FCALL" { return append(argument, to: key) }
    let digest = command[0] == "EVAL" ? load(command[1]) : command[1]
    guard server.scripts.contains(digest), let source = sources[digest] else {
      return .error("NOSCRIPT No matching script. Please use EVAL.")
    }
    if Self.isSessionKey(key) { return runSessionScript(source, digest: digest, arguments()) }
    if let writeRejection { return .error("\(writeRejection) script: \(digest)") }
    if source.contains("APPEND") { return append(argument, to: key) }
    self[key] = argument
    return .simple("OK")
  }
}
