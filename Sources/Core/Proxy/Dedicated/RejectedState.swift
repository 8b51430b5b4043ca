// SPDX-License-Identifier: Apache-2.0
import RESP

/// Why Holdfast answered a command with an error instead of sending it to Redis.
enum Rejection: UInt8 {
  case noMaster, overloaded
  /// An access rule or a size limit forbids the command.
  case denied
  /// Redis does not allow the database.
  case database

  /// The error code for commands that depend on the rejected one.
  var code: ErrorWord {
    switch self {
    case .noMaster: .noMaster
    case .overloaded: .overloaded
    case .denied, .database: .denied
    }
  }
}

/// Connection state that a client asked for and did not get. The client may have sent its next
/// commands without reading the error, so they must not run without that state.
struct RejectedState {
  struct Failure {
    let cause: Rejection
    let milliseconds: Int64
  }

  /// A rejected `MULTI`, until `EXEC`, `DISCARD` or `RESET`.
  var multi: Failure? { didSet { hasBody = false } }
  /// Whether a command followed that `MULTI`. Until one does, `MULTI` can be retried.
  var hasBody = false
  /// A rejected `SELECT`, until a successful one or `RESET`.
  var select: Failure?
  /// A rejected `WATCH`, until `UNWATCH` or the end of the next transaction.
  var watch: Failure?

  var blocksCommands: Bool { multi != nil || select != nil }
  var isEmpty: Bool { !blocksCommands && watch == nil }
}
