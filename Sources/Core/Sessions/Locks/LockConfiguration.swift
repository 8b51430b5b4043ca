// SPDX-License-Identifier: Apache-2.0

/// Limits of the lock table.
package struct LockConfiguration: Sendable, Equatable {
  /// How long a lock is held without `TTL`.
  package var ttlMilliseconds: Int64 = 10_000
  /// Longest `TTL`, and longest `EXTEND`.
  package var ttlMillisecondsMax: Int64 = 3_600_000
  /// Longest `WAIT`.
  package var waitMillisecondsMax: Int64 = 600_000
  /// Attempts per waiter without `RETRIES`: as many as `WAIT` allows.
  package var retries = Int64.max
  /// Maximum pause between attempts to get a lock that another host holds. It is five times as long
  /// after several seconds.
  package var backoffMilliseconds: Int64 = 20
  /// Maximum consecutive grants to this host's clients while another host is waiting.
  package var grantsInRowMax = 4
  /// Maximum waiters for one lock.
  package var waitersPerLockMax = 1000
  /// Maximum waiters on this host.
  package var waitersMax = 10_000
  /// Maximum locks held by one process or connection.
  package var locksPerOwnerMax = 10_000

  /// The defaults.
  package init() {}
}

/// A lock's key in Redis.
package struct LockName: Hashable, Sendable {
  /// The key.
  package var key: [UInt8]
  /// The database of a framework driver's lock, or nil for a native session's lock.
  package var database: Int?

  /// Creates a lock name.
  package init(_ key: [UInt8], database: Int? = nil) {
    self.key = key
    self.database = database
  }
}

/// Locks are processed in this order, because hash order differs between runs.
extension LockName: Comparable {
  /// By key, then by database.
  package static func < (left: LockName, right: LockName) -> Bool {
    left.key == right.key
      ? (left.database ?? -1) < (right.database ?? -1)
      : left.key.lexicographicallyPrecedes(right.key)
  }
}

/// The owner whose exit releases a lock.
package enum LockOwner: Hashable, Sendable {
  /// A process, which may open and close connections.
  case process(UInt64)
  /// One connection.
  case connection(UInt64)
  /// An owner whose exit cannot be observed. The lock expires by its TTL.
  case nobody
}

/// The sender of a lock command.
package struct LockClient: Sendable, Equatable {
  /// The connection's identifier, which is never reused.
  package var connection: UInt64
  /// The command's position among the connection's commands.
  package var position: UInt64
  /// The process's identifier, which is never reused. Nil if unknown.
  package var process: UInt64?
  /// The process ID, for display only. 0 if unknown.
  package var pid: Int32
  /// The user ID, for display only.
  package var uid: UInt32
  /// The process that opened the connection has exited, and another one uses it. Its locks belong
  /// to the connection.
  package var isInherited = false

  /// Creates a client.
  package init(
    connection: UInt64, position: UInt64, process: UInt64?, pid: Int32 = 0, uid: UInt32 = 0
  ) {
    self.connection = connection
    self.position = position
    self.process = process
    self.pid = pid
    self.uid = uid
  }
}

/// An action that the lock table's caller must perform.
package enum LockAction: Sendable, Equatable {
  /// Send this call to the master, and pass the reply to
  /// ``LockTable/answered(_:_:nowMilliseconds:random:)``.
  case call(ticket: UInt64, RedisCall)
  /// A framework driver's lock was released, so its other waiters may retry.
  case freed(LockName)
  /// Reply to this client's command.
  case answer(connection: UInt64, position: UInt64, SessionReply)
  /// The daemon is stopping before this client's wait ends. Hand the remaining wait to the new
  /// process, or close the connection so that the driver retries. If other replies are due, send
  /// this reply.
  case leave(connection: UInt64, position: UInt64, SessionReply, leftMilliseconds: Int64)
}

/// A held lock, as it is passed to the new process in a graceful restart.
package struct HeldLock: Sendable, Equatable {
  /// The lock's key.
  package var name: LockName
  /// The token that releases it.
  package var token: [UInt8]
  /// When it expires.
  package var expiryMilliseconds: Int64
  /// Whether it belongs to the client's connection rather than its process.
  package var isConnectionScope: Bool

  /// Creates a held lock.
  package init(
    name: LockName, token: [UInt8], expiryMilliseconds: Int64, isConnectionScope: Bool
  ) {
    self.name = name
    self.token = token
    self.expiryMilliseconds = expiryMilliseconds
    self.isConnectionScope = isConnectionScope
  }
}

/// Lock counters since the daemon started.
package struct LockStatistics: Sendable, Equatable {
  /// Locks granted.
  package var granted: UInt64 = 0
  /// Locks granted by a direct handover between two clients of this host.
  package var handedOver: UInt64 = 0
  /// Locks released because their owner exited.
  package var freedByDeath: UInt64 = 0
  /// The wait times of granted requests.
  package var waits = WaitHistogram()

  /// All zero.
  package init() {}
}
