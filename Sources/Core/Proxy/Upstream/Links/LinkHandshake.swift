// SPDX-License-Identifier: Apache-2.0
import RESP

/// What a new connection to Redis says about the node at its other end.
struct LinkFacts: Equatable {
  var clientID: Int64?
  var runID: String?
  var redisVersion: String?
  /// Whether it is certain that no stale connection can execute anything.
  var areStaleConnectionsKilled = true
}

/// Makes a new connection usable: authenticates, selects the database, and verifies that the node
/// is the master and the expected process. It then kills stale connections, which may still hold
/// commands.
///
/// Many hosts connect together after a failover, so it uses few commands. `HELLO` needs no
/// permission (`acl.c`, `ACLCheckAllUserCommandPerm`), and returns the connection id and the role.
///
/// `CLIENT KILL ID` follows the check of the run id, if Redis reveals it, because ids restart with
/// Redis and might name another client's connection.
struct LinkHandshake {
  enum Failure: Error, Equatable {
    case authentication(String)
    case notMaster(String)
    case runIDChanged(String)
    /// The database cannot be selected, with Redis' error.
    case database(String)
    case loading
    case busy
    case refused(String)

    var text: String {
      switch self {
      case .authentication(let text), .database(let text), .refused(let text): text
      case .notMaster(let role): "the node's role is \(role)"
      case .runIDChanged: "the address now belongs to a different Redis process"
      case .loading: "Redis is loading its data"
      case .busy: "Redis is busy or has reached maxclients"
      }
    }
  }

  enum Outcome: Equatable {
    case more
    case send([UInt8])
    case ready(LinkFacts)
    case failed(Failure)
  }

  private enum Step: Equatable {
    case reset, hello, select, info, kill
  }

  /// Whether a node is usable while a script keeps it from revealing its run id. That is needed
  /// only to send `SCRIPT KILL`.
  var acceptsBusyNode = false
  private let expectedRunID: String?
  private let staleConnections: [Int64]
  /// Whether a stale connection cannot be killed because its id is unknown.
  private let hasUnidentifiedConnection: Bool
  private var steps: [Step] = []
  private var next = 0
  private var facts = LinkFacts()
  private var role = "nothing"

  /// `name` appears in `CLIENT LIST`. `staleConnections` has the ids of abandoned connections to
  /// the same process, with nil for an unknown id.
  init(
    name: String, version: RESPVersion, database: Int, credentials: Credentials?,
    expectedRunID: String?, staleConnections: [Int64?], isReset: Bool, request: inout [UInt8]
  ) {
    self.expectedRunID = expectedRunID
    self.staleConnections = staleConnections.compactMap { $0 }
    hasUnidentifiedConnection = staleConnections.contains(nil)
    if isReset { add(.reset, ["RESET"], &request) }
    // With an explicit user name, `default` accepts any password if it has none.
    let secret = credentials.map { ["AUTH", $0.username ?? "default", $0.password] } ?? []
    add(
      .hello, ["HELLO", "\(version.rawValue)"] + secret + ["SETNAME", name], &request)
    if database != 0 { add(.select, ["SELECT", "\(database)"], &request) }
    add(.info, ["INFO", "server"], &request)
  }

  /// Whether an error permanently refuses the database. A transient error must not close the
  /// database to all clients.
  static func isFinalRefusal(_ text: String) -> Bool {
    text.hasPrefix("ERR ") || text.hasPrefix("NOPERM")
  }

  private mutating func add(_ step: Step, _ command: [String], _ request: inout [UInt8]) {
    steps.append(step)
    request.writeCommand(command)
  }

  /// Whether the next reply answers `HELLO`, which carries the password.
  var isHelloReplyDue: Bool { next < steps.count && steps[next] == .hello }

  mutating func receive(_ reply: RESPValue) -> Outcome {
    guard next < steps.count else { return .failed(.refused("Redis sent an unexpected reply")) }
    let step = steps[next]
    next += 1
    if let failure = failure(of: step, reply) { return .failed(failure) }
    learn(step, reply)
    guard next == steps.count else { return .more }
    if step == .kill || (staleConnections.isEmpty && !hasUnidentifiedConnection) {
      return .ready(facts)
    }
    return killStaleConnections()
  }

  private mutating func killStaleConnections() -> Outcome {
    if hasUnidentifiedConnection { facts.areStaleConnectionsKilled = false }
    guard !staleConnections.isEmpty else { return .ready(facts) }
    var request: [UInt8] = []
    for id in staleConnections { add(.kill, ["CLIENT", "KILL", "ID", "\(id)"], &request) }
    return .send(request)
  }

  private mutating func learn(_ step: Step, _ reply: RESPValue) {
    switch step {
    case .hello:
      let said = reply.dictionary ?? [:]
      facts.clientID = said["id"]?.clampedInteger
      facts.redisVersion = said["version"]?.text
      role = said["role"]?.text ?? role
    case .info: facts.runID = reply.infoField("run_id")
    case .kill: if reply.integerValue == nil { facts.areStaleConnectionsKilled = false }
    case .reset, .select: break
    }
  }

  private func failure(of step: Step, _ reply: RESPValue) -> Failure? {
    if case .error(let text) = reply { return failure(of: step, text) }
    guard step == .info else { return nil }
    if let expectedRunID, let runID = reply.infoField("run_id"), runID != expectedRunID {
      return .runIDChanged(runID)
    }
    return roleFailure
  }

  private var roleFailure: Failure? { role == "master" ? nil : .notMaster(role) }

  private func failure(of step: Step, _ text: String) -> Failure? {
    if text.hasPrefix("LOADING") { return .loading }
    if text.hasPrefix("ERR max number of clients") { return .busy }
    if text.hasPrefix("NOAUTH") { return .authentication(text) }
    switch step {
    case .hello: return .authentication(text)
    case .select:
      if Self.isFinalRefusal(text) { return .database(text) }
      return text.hasPrefix("BUSY") ? .busy : .refused(text)
    case .info where text.hasPrefix("BUSY") && !acceptsBusyNode: return .busy
    // An ACL may forbid these; the link works without them.
    case .info: return roleFailure
    case .reset, .kill: return nil
    }
  }
}
