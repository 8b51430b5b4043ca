// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Monitor
import Wording

typealias Command = [[UInt8]]

/// A command from fixed words, separated by spaces, and binary arguments.
func command(_ words: String, _ arguments: [[UInt8]] = []) -> Command {
  words.utf8.split(separator: UInt8(ascii: " ")).map { Array($0) } + arguments
}

extension RESPValue {
  var payload: [UInt8]? { if case .bulk(let bytes) = self { bytes } else { nil } }
  var failure: String? { if case .error(let text) = self { text } else { nil } }
}

/// One connection to a master. It never reconnects, so a restart cannot go unnoticed.
struct Server {
  enum Side: String { case source, cluster }

  private static let timeoutMilliseconds: Int64 = 60_000
  /// How the names of holdfastd's connections begin, in `CLIENT LIST`.
  private static let daemonField = "name=holdfast:"

  let address: NodeAddress
  private let side: Side
  private let connection: ServerProbe.Transfer
  private var writeCommands: Set<String> = []

  /// The subject of a sentence about it.
  var name: String { Self.name(side, address) }

  init(_ side: Side, at address: NodeAddress, _ probe: ServerProbe) async throws {
    self.side = side
    self.address = address
    do throws(ConnectionError) {
      connection = try await probe.beginTransfer(with: address)
    } catch {
      throw Self.error(error.failure, side, address)
    }
    writeCommands = ServerState.writeCommands(in: try await require(command("COMMAND")))
  }

  /// Sends a pipeline, and throws if a reply is an error that begins with none of `tolerated`.
  func ask(_ commands: [Command], tolerating tolerated: [String] = []) async throws -> [RESPValue] {
    let replies: [RESPValue]
    do throws(ConnectionError) {
      replies = try await connection.ask(commands, timeoutMilliseconds: Self.timeoutMilliseconds)
    } catch {
      throw Self.error(error.failure, side, address)
    }
    for (command, reply) in zip(commands, replies) {
      guard let text = reply.failure, !tolerated.contains(where: { text.hasPrefix($0) }) else {
        continue
      }
      let verb = String(decoding: command.first ?? [], as: UTF8.self)
      if verb == "CLUSTER", text.hasPrefix("ERR") {
        throw MigrationError(
          "\(address) is not a cluster node. Pass a node of the new cluster; the source comes from "
            + "the configuration.")
      }
      throw MigrationError("\(name) rejected \(verb): \(explanation(of: text))")
    }
    return replies
  }

  func require(_ command: Command, tolerating tolerated: [String] = []) async throws -> RESPValue {
    try await ask([command], tolerating: tolerated).first ?? .null
  }

  /// Throws unless the server is a master.
  func state() async throws -> ServerState {
    let info = try await require(command("INFO all"))
    guard let state = ServerState(info: info, writeCommands: writeCommands) else {
      throw MigrationError("\(name) reports no command statistics, so writes cannot be detected.")
    }
    guard state.isMaster else {
      throw MigrationError("\(name) is not a master. Wait until the failover has finished.")
    }
    return state
  }

  /// The hosts whose holdfastd is connected.
  func daemonHosts() async throws -> Set<String> {
    let list = try await require(command("CLIENT LIST")).text ?? ""
    let names = list.split(separator: " ").filter { $0.hasPrefix(Self.daemonField) }
    return Set(names.map { String($0.dropFirst(Self.daemonField.count).prefix { $0 != ":" }) })
  }

  /// The code of each function library, by name.
  func libraries() async throws -> [String: [UInt8]] {
    let reply = try await require(
      command("FUNCTION LIST WITHCODE"), tolerating: ["ERR unknown command"])
    var libraries: [String: [UInt8]] = [:]
    for library in (reply.elements ?? []).map({ Fields($0) }) {
      libraries[library.text("library_name")] = library["library_code"].payload
    }
    return libraries
  }

  /// The RDB version that the server writes; nil if it cannot be found without a key to dump.
  func payloadVersion(_ state: ServerState) async throws -> Int? {
    if state.product.hasPrefix("Redis 6.") { return DumpPayload.oldestVersion }
    let reply = try await require(command("FUNCTION DUMP"), tolerating: ["ERR", "NOPERM"])
    return reply.payload.flatMap { DumpPayload.version(of: $0) }
  }

  /// Some errors quote a key, which may contain a session ID.
  private func explanation(of text: String) -> String {
    if text.hasPrefix("NOPERM") {
      return "the user lacks the permission. \(Self.loginAdvice(side))"
    }
    if text.hasPrefix("NOAUTH") { return "a password is required. \(Self.loginAdvice(side))" }
    if text.hasPrefix("MOVED") || text.hasPrefix("ASK") {
      return "a hash slot has moved. Wait until the resharding or failover has finished."
    }
    let message = Redaction.withoutArguments(text)
    return message.hasSuffix(".") ? message : message + "."
  }

  private static func name(_ side: Side, _ address: NodeAddress) -> String {
    side == .source ? "The source \(address)" : "The cluster node \(address)"
  }

  private static func loginAdvice(_ side: Side) -> String {
    side == .source
      ? "Check redis.username, redis.passwordFile and that user's ACL."
      : "Pass an administrator's login with --cluster-username and --cluster-password-file."
  }

  private static func error(
    _ cause: ProbeFailure, _ side: Side, _ address: NodeAddress
  ) -> MigrationError {
    var text = "\(name(side, address)) is not available: \(cause.reason)"
    if !text.hasSuffix(".") { text += "." }
    if case .authentication = cause { text += " " + loginAdvice(side) }
    return MigrationError(text)
  }
}
