// SPDX-License-Identifier: Apache-2.0

/// A worker's log event.
package enum WorkerNote: Sendable, Equatable {
  /// A rule has refused a command or connection. Logged at most once in ten seconds per rule.
  case accessRefused(rule: String, uid: UInt32, pid: Int32, what: String)
  /// An administrator has revoked the sessions of all users.
  case everybodyLoggedOut(uid: UInt32, pid: Int32)
  /// A limit has refused or cut off a client. Logged at most once in ten seconds per limit.
  case clientRefused(limit: String, pid: Int32)
  /// A limit has delayed a command. Logged at most once in ten seconds per limit.
  case clientSlowed(limit: String, pid: Int32)
  /// A client has sent a wrong password. Logged at most once in ten seconds per listener. `total`
  /// counts all wrong passwords in this worker.
  case passwordRefused(entrance: Entrance, pid: Int32, total: UInt64)
  /// Redis has begun to reject commands with this error, because of a server fault.
  case masterRefuses(String)
  /// Redis has refused nothing for a minute, after ``masterRefuses(_:)``.
  case masterAccepts
  /// All dedicated connections are in use.
  case poolExhausted(leased: Int)
  /// Connections are available again.
  case poolRecovered
  /// Subscribers whose connection was lost are subscribed again; they may have missed messages.
  case subscribersMoved(count: Int)
}
