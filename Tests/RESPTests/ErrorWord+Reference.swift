// SPDX-License-Identifier: Apache-2.0
import RESP

// The source of the table in the manual's error reference.
extension ErrorWord {
  /// When the daemon replies with this code, in Markdown.
  var meaning: String {
    switch self {
    case .noMaster:
      "No usable master, too few in-sync replicas for a write, or no session lease for a session command, within `failover.waitMilliseconds`."
    case .uncertain:
      "The reply was lost, and the command could not be retried safely or in time. Or the reply was "
        + "[held for so long](../guides/durability.md#the-in-sync-set) that it may no longer be true."
    case .unreplicated: "Replicas did not confirm a write in time (`durability.mode: replicated`)."
    case .overloaded: "A limit on requests, bytes, connections or locks was reached."
    case .denied: "Holdfast refuses the command, or an access rule forbids it."
    case .noSession: "The session has ended or never existed."
    case .conflict: "Another client has changed the session since `VERSION`."
    case .lockBusy: "The session's lock is already held."
    case .lockLost: "`TOKEN` no longer holds the lock."
    case .bindingMismatch: "The session is bound to a different address or network."
    case .sessionLimit: "The user has reached a session limit with the `REJECT` policy."
    case .idTaken: "The ID that the app chose is or was in use."
    case .tooBig:
      "Data exceeds `sessions.dataBytes`, an argument exceeds Redis' limit, or a reply exceeds "
        + "`limits.outputBytesPerClient`."
    case .noKey: "The key to attach or import is not in the selected database."
    }
  }

  /// What an app should do about this code, in Markdown.
  var advice: String {
    switch self {
    case .noMaster: "Respond with HTTP 503 and `Retry-After`."
    case .uncertain: "Read the current state before repeating the command."
    case .unreplicated: "A failover may lose the write. Check later, or repeat it if idempotent."
    case .overloaded: "Respond with HTTP 503, or retry after a pause."
    case .denied: "Log the message, which names the fix."
    case .noSession, .bindingMismatch: "Treat the user as logged out."
    case .conflict: "Read the session, reapply the change and write again."
    case .lockBusy: "Retry later, or use `WAIT`."
    case .lockLost: "Discard the change, then lock and read again."
    case .sessionLimit: "Offer to end another session."
    case .idTaken: "Generate a new ID."
    case .tooBig: "Store or request less data."
    case .noKey: "Select the framework's database, and save the session first."
    }
  }
}
