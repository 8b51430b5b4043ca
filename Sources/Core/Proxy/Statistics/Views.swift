// SPDX-License-Identifier: Apache-2.0
import RESP

/// A client's connection as the operator sees it.
package struct ConnectionView: Sendable, Equatable {
  /// The client's process.
  package let peer: Peer?
  /// As set by `CLIENT SETNAME`.
  package let name: String
  /// As set by `CLIENT SETINFO`.
  package let library: String
  /// The selected database.
  package let database: Int
  /// The protocol version it uses.
  package let version: RESPVersion
  /// How long ago it connected, in milliseconds.
  package let connectedMilliseconds: Int64
  /// How long ago it sent something, in milliseconds.
  package let idleMilliseconds: Int64
  /// Commands it has sent.
  package let commands: UInt64
  /// Commands without a reply.
  package let outstanding: Int
  /// Whether it waits for a master.
  package let isWaiting: Bool
}

/// A connection to Redis as the operator sees it.
package struct UpstreamView: Sendable, Equatable {
  /// What the connection is for.
  package let use: String
  /// The database of a shared connection.
  package var database: Int?
  /// The protocol version of a shared connection.
  package var version: RESPVersion?
  /// The connection's state.
  package let state: String
  /// The generation of the master it leads to.
  package let generation: UInt64
  /// Commands without a reply.
  package let inFlight: Int
  /// Commands that wait to be retried.
  package let deferred: Int
}

/// The daemon's process, for `INFO`.
package struct ProcessFacts: Sendable, Equatable {
  /// The process id.
  package var id: Int32 = 0
  /// How long the process has run, in seconds.
  package var uptimeSeconds: Int64 = 0
  /// Resident memory, in bytes.
  package var residentBytes: Int64 = 0
  /// CPU time in user mode, in seconds.
  package var userSeconds: Double = 0
  /// CPU time in the kernel, in seconds.
  package var systemSeconds: Double = 0

  /// Creates facts with all values at zero.
  package init() {}
}
