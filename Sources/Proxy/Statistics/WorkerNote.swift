// SPDX-License-Identifier: Apache-2.0

/// What a shard reports to the log.
public enum ShardNote: Sendable, Equatable {
  /// A rule has refused a client's command or connection; told at most once in ten seconds for each
  /// rule.
  case accessRefused(rule: String, uid: UInt32, pid: Int32, what: String)
  /// An administrator ends all sessions of all users.
  case everybodyLoggedOut(uid: UInt32, pid: Int32)
  /// A client was refused or cut off by a limit; told at most once in ten seconds for each limit.
  case clientRefused(limit: String, pid: Int32)
  /// A client's command waits because of a limit; told as rarely.
  case clientSlowed(limit: String, pid: Int32)
  /// A client gave a wrong password; told at most once in ten seconds for each entrance. `total`:
  /// wrong passwords in this shard so far.
  case passwordRefused(entrance: Entrance, pid: Int32, total: UInt64)
  /// Redis refuses for a reason of its own, in these words; told when it begins.
  case masterRefuses(String)
  /// Redis has refused nothing for a minute, after ``masterRefuses(_:)``.
  case masterAccepts
  /// All connections that may be leased are leased.
  case poolExhausted(leased: Int)
  /// Connections can be leased again.
  case poolRecovered
  /// Subscribers whose connection was lost are subscribed again; they may have missed messages.
  case subscribersMoved(count: Int)
}
