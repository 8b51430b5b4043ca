// SPDX-License-Identifier: Apache-2.0
import RESP

/// What a Redis process holds. A replica that took over without loss shares it with the old master.
package final class FakeStore {
  /// By database.
  package var values: [Int: [String: String]] = [:]
  /// How often each key was changed, for `WATCH`.
  package var changes: [String: Int] = [:]
  /// Every command that reached the data, in order.
  package var executed: [String] = []

  package init() {}
}

/// What a fake Redis does with a command instead of what it should.
package enum Fault {
  case error(String)
  /// The connection is reset; the command was, or was not, executed.
  case dropBefore, dropAfter
  /// These bytes are the answer, whatever they are; behind the last ones the connection is closed.
  case bytes([UInt8], isLast: Bool)
}

/// Replaces some of a fake Redis' commands.
package protocol FakeCommands: AnyObject {
  /// The error with which Redis rejects the command before it queues or executes it.
  func rejection(of command: [String]) -> String?
  /// Returns false to leave the command to the fake.
  func execute(_ command: [String], on connection: FakeConnection) -> Bool
}

/// A Redis process in memory: as much of it as the data path can tell apart.
package final class FakeMaster {
  package let port: Int
  package var runID: String
  package let store: FakeStore
  package var role = "master"
  package var password: String?
  package var scripts: Set<String> = []
  /// `notify-keyspace-events`.
  package var keyspaceEvents = ""
  /// Other settings.
  package var settings: [(name: String, value: String)] = []
  /// What `INFO` says, but for the section that links ask for.
  package var info = ""
  /// A script runs that does not end by itself.
  package var isBusy = false
  /// How scripts are named.
  package var digest: (String) -> String = FakeConnection.digest
  /// What an `EVALSHA` of a loaded script answers, as bytes; nil: as always.
  package var scriptAnswer: ((_ command: [String]) -> [UInt8]?)?
  /// Replicas that have everything.
  package var replicaCount = 2
  /// `WAIT` is not answered until this ends.
  package var isHoldingWaits = false {
    didSet {
      guard !isHoldingWaits else { return }
      for connection in readyConnections where connection.blockedOn == FakeConnection.wait {
        connection.blockedOn = nil
        connection.outbox.writeInteger(Int64(replicaCount))
      }
    }
  }
  /// Pops with a timeout wait without end, as those without one do.
  package var isPatient = false
  /// It reads nothing, as a stopped process.
  package var isFrozen = false
  /// It executes but its replies stay on the way.
  package var isHoldingReplies = false
  package var fault: ((_ command: String, _ connection: FakeConnection) -> Fault?)?
  package weak var commands: (any FakeCommands)?
  package var connections: [Int64: FakeConnection] = [:] { didSet { sortedCache = nil } }
  private var sortedCache: [FakeConnection]?
  /// Every command that arrived, the daemon's own too.
  package var log: [String] = []
  package var databasesMax = 16
  /// Commands with too few or too many arguments are refused, as by Redis; else they must have as
  /// many as they need.
  package var checksArity = false
  private var connectionCount: Int64 = 0

  package init(port: Int = 6379, runID: String = "run-a", store: FakeStore = FakeStore()) {
    self.port = port
    self.runID = runID
    self.store = store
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
