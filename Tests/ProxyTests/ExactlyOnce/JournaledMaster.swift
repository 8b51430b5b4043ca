// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP

/// A fake master that keeps every state that a replica could have.
final class JournaledMaster: FakeCommands {
  typealias Data = [Int: [String: String]]

  private static let writes: Set = ["APPEND", "SET", "RPUSH", "ZADD", "PEXPIRE"]
  /// The key that collects every value that was written to `register`.
  static let registerLog = "register log"

  let server: FakeMaster
  /// The error for all writes, and the commands that an ACL forbids.
  var writeError: String?
  var forbidden: Set<String> = []
  /// Reports every stamp as absent, which amounts to blind retries.
  var deniesStamps = false
  /// Errors for commands that have one of these as their first argument.
  var keyErrors: [String: String] = [:]
  private var journal: [Data] = []

  init(number: Int, data: Data = [:]) {
    server = FakeMaster(port: 7000 + number, runID: "run-\(number)")
    server.store.values = data
    server.checksArity = true
    server.commands = self
    server.fault = { [unowned self] line, _ in
      if line.hasPrefix("WAIT") { journal = [] }
      if journal.last != self.data { journal.append(self.data) }
      return nil
    }
  }

  var data: Data { server.store.values }

  /// The states since the last `WAIT`. None is in the middle of a transaction.
  var replicaStates: [Data] { journal + [data] }

  func advanceOffset() {}

  func rejection(of command: [String]) -> String? {
    let name = command == ["CLIENT", "REPLY", "SKIP"] ? "client|reply" : command[0].lowercased()
    if forbidden.contains(name) { return "NOPERM no permissions to run the '\(name)' command" }
    if let error = command.dropFirst().first.flatMap({ keyErrors[$0] }) { return error }
    return Self.writes.contains(command[0]) ? writeError : nil
  }

  func execute(_ command: [String], on connection: FakeConnection) -> Bool {
    if command.starts(with: ["SET", "register"]) {
      server.store.values[0, default: [:]][Self.registerLog, default: ""] += command[2]
    }
    if let missing: Int64 = ["EXISTS": 0, "PTTL": -2][command[0]] {
      connection.outbox.writeInteger(data[0]?[command[1]] == nil ? missing : 1)
      return true
    }
    if command.starts(with: ["CONFIG", "GET"]) {
      let limits = ["proto-max-bulk-len", "536870912", "client-query-buffer-limit", "1073741824"]
      connection.outbox.write(.array(limits.map { .text($0) }), connection.version)
      return true
    }
    // A cluster's barrier.
    if command[0] == "EVAL" {
      connection.outbox.writeInteger(1)
      return true
    }
    guard deniesStamps, command[0] == "ZMSCORE", command.count == 4 else { return false }
    connection.outbox.write(.array([.text("1"), .null]), connection.version)
    return true
  }
}
