// SPDX-License-Identifier: Apache-2.0
import RESP

/// A worker's progress in moving its connections to a changed password.
struct PasswordRotation {
  /// The pause after Redis has rejected the new password.
  static let retryMilliseconds: Int64 = 5_000
  /// The pause between attempts to interrupt a blocking command, since `CLIENT` may be disabled.
  static let unblockRetryMilliseconds: Int64 = 60_000

  /// The contents of the password file.
  private(set) var latest: Credentials?
  /// The newest credentials that Redis has accepted.
  private(set) var accepted: Credentials?
  /// The redacted error with which Redis rejects ``latest``.
  private(set) var rejection: String?
  private(set) var nextAttemptMilliseconds = Int64.min
  /// Whether any connection may still use older credentials.
  var isPending = false

  var isLatestAccepted: Bool { accepted == latest }

  mutating func update(_ credentials: Credentials?) {
    guard credentials != latest else { return }
    (latest, rejection, nextAttemptMilliseconds, isPending) = (credentials, nil, .min, true)
  }

  mutating func recordSuccess(_ credentials: Credentials?) {
    guard credentials == latest else { return }
    (accepted, rejection, nextAttemptMilliseconds) = (credentials, nil, .min)
  }

  mutating func recordRejection(_ credentials: Credentials, _ error: String, at now: Int64) {
    guard credentials == latest else { return }
    (rejection, nextAttemptMilliseconds) = (error, now + Self.retryMilliseconds)
  }
}

/// An `AUTH` on an open connection that awaits its reply.
struct Reauthentication {
  let credentials: Credentials
  /// ``InFlightQueue/answeredCount`` when that reply is due.
  let replyNumber: UInt64
  /// Whether it is surrounded by commands that end and restore the client's subscriptions.
  var isResubscribing = false
  /// Whether these commands are too long to be sure that Redis executes them without a pause.
  var mayMissMessages = false
}
