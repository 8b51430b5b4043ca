// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// A fake server's data. A replica that was promoted without data loss shares it with the old
/// master.
package final class FakeStore {
  /// The keys and values of each database.
  package var values: [Int: [String: String]] = [:]
  /// The keys of the session commands, on a server that runs their scripts.
  package var sessions = Keyspace()
  /// How many times each key has been changed, for `WATCH`.
  package var changes: [String: Int] = [:]
  /// Every data command that was executed, in order, except those that confirm or stamp writes.
  package var executed: [String] = []

  /// ``values`` without the stamps.
  package var appValues: [Int: [String: String]] {
    values.filter { $0.key != FakeConnection.stamps }
  }

  package init() {}

  package typealias Snapshot = (values: [Int: [String: String]], sessions: Keyspace)

  package var snapshot: Snapshot {
    get { (values, sessions) }
    set { (values, sessions) = newValue }
  }

  package func has(_ key: String) -> Bool { values[0]?[key] != nil || sessions.has(key) }
}

/// A fault that replaces a fake Redis' normal handling of a command.
package enum Fault {
  case error(String)
  /// The connection is reset before or after the command is executed.
  case dropBefore, dropAfter
  /// These bytes are sent as the reply. If `isLast` is true, the connection is then closed.
  case bytes([UInt8], isLast: Bool)
  /// These bytes are the command's result. In a transaction, they are part of the reply to `EXEC`.
  case result([UInt8])
}

/// Replaces some of a fake Redis' commands.
package protocol FakeCommands: AnyObject {
  /// The error with which Redis rejects the command before it queues or executes it.
  func rejection(of command: [String]) -> String?
  /// Returns false to leave the command to the fake.
  func execute(_ command: [String], on connection: FakeConnection) -> Bool
  /// Called for a stamp, which the fake stores itself.
  func advanceOffset()
}

/// An in-memory Redis server that implements only the behavior that the data path depends on.
package final class FakeMaster {
  package let port: Int
  package var runID: String
  package let store: FakeStore
  package var role = "master"
  package var password: String?
  package var scripts: Set<String> = []
  /// `notify-keyspace-events`.
  package var keyspaceEvents = ""
  /// Other settings that `CONFIG GET` returns.
  package var settings: [(name: String, value: String)] = []
  /// The reply to `INFO`, except for the sections that links and barriers request.
  package var info = ""
  /// Whether a script is running that only `SCRIPT KILL` will end.
  package var isBusy = false
  /// Computes a script's digest.
  package var digest: (String) -> String = FakeConnection.digest
  /// Returns the raw reply to `EVALSHA` of a loaded script, or nil for the default reply.
  package var scriptAnswer: ((_ command: [String]) -> [UInt8]?)?
  /// The number of up-to-date replicas, which `WAIT` returns.
  package var replicaCount = 2
  /// While this is true, replies to `WAIT` are held back.
  package var isHoldingWaits = false {
    didSet {
      guard !isHoldingWaits else { return }
      for connection in readyConnections where connection.blockedOn == FakeConnection.wait {
        connection.blockedOn = nil
        connection.outbox.writeInteger(Int64(replicaCount))
      }
    }
  }
  /// Whether a blocking pop ignores its timeout and waits indefinitely.
  package var isPatient = false
  /// Whether the server reads nothing, like a stopped process.
  package var isFrozen = false
  /// Whether commands are executed but their replies are not delivered.
  package var isHoldingReplies = false
  package var fault: ((_ command: String, _ connection: FakeConnection) -> Fault?)?
  package weak var commands: (any FakeCommands)?
  package var connections: [Int64: FakeConnection] = [:] { didSet { sortedCache = nil } }
  private var sortedCache: [FakeConnection]?
  /// Every command received, including the daemon's own.
  package var log: [String] = []
  /// The replication offset, which every command advances.
  var offset = 0
  package var databasesMax = 16
  /// Whether a wrong number of arguments is rejected, as in Redis. If false, a command with too few
  /// arguments may trap.
  package var checksArity = false
  private var connectionCount: Int64 = 0

  package init(port: Int = 6379, runID: String = "run-a", store: FakeStore = FakeStore()) {
    self.port = port
    self.runID = runID
    self.store = store
  }

  /// The addresses of any master's replicas.
  package static func replicas(count: Int) -> [NodeAddress] {
    (0..<count).map { NodeAddress(host: "127.0.0.1", port: 9001 + $0) }
  }

  /// `INFO replication`, with ``replicaCount`` replicas that have every write.
  var replicationInfo: String {
    let lines = Self.replicas(count: replicaCount).enumerated().map {
      "slave\($0):ip=\($1.host),port=\($1.port),state=online,offset=\(offset),lag=0\r\n"
    }
    return "# Replication\r\nrole:\(role)\r\nconnected_slaves:\(replicaCount)\r\n"
      + lines.joined() + "master_repl_offset:\(offset)\r\n"
  }

  package func accept() -> FakeConnection {
    connectionCount += 1
    let connection = FakeConnection(id: connectionCount, master: self)
    connections[connectionCount] = connection
    return connection
  }

  package var readyConnections: [FakeConnection] {
    let sorted = sortedCache ?? connections.values.sorted { $0.id < $1.id }
    sortedCache = sorted
    return sorted.filter { !$0.isGone }
  }

  package func publish(_ channel: String, _ text: String) {
    for connection in readyConnections where connection.channels.contains(channel) {
      connection.outbox.writePushHeader(3, connection.version)
      for word in ["message", channel, text] { connection.outbox.writeBulk(word) }
    }
  }
}
