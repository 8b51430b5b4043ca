// SPDX-License-Identifier: Apache-2.0
import RESP

/// A client's connection as the operator sees it.
public struct ConnectionView: Sendable, Equatable {
  /// The client's process.
  public let peer: Peer?
  /// As set by `CLIENT SETNAME`.
  public let name: String
  /// As set by `CLIENT SETINFO`.
  public let library: String
  /// The selected database.
  public let database: Int
  /// The protocol version it uses.
  public let version: RESPVersion
  /// How long ago it connected, in milliseconds.
  public let connectedMilliseconds: Int64
  /// How long ago it sent something, in milliseconds.
  public let idleMilliseconds: Int64
  /// Commands it has sent.
  public let commands: UInt64
  /// Commands without a reply.
  public let outstanding: Int
  /// Whether it waits for a master.
  public let isWaiting: Bool
}

/// A connection to Redis as the operator sees it.
public struct UpstreamView: Sendable, Equatable {
  /// What the connection is for.
  public let use: String
  /// The database of a shared connection.
  public var database: Int?
  /// The protocol version of a shared connection.
  public var version: RESPVersion?
  /// The connection's state.
  public let state: String
  /// The generation of the master it leads to.
  public let generation: UInt64
  /// Commands without a reply.
  public let inFlight: Int
  /// Commands that wait to be retried.
  public let deferred: Int
}

/// The daemon's process, for `INFO`.
public struct ProcessFacts: Sendable, Equatable {
  /// The process id.
  public var id: Int32 = 0
  /// How long the process has run, in seconds.
  public var uptimeSeconds: Int64 = 0
  /// Resident memory, in bytes.
  public var residentBytes: Int64 = 0
  /// CPU time in user mode, in seconds.
  public var userSeconds: Double = 0
  /// CPU time in the kernel, in seconds.
  public var systemSeconds: Double = 0

  /// Creates facts with all values at zero.
  public init() {}
}
