// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

/// What a worker knows about the key format of its master.
enum KeyFormatCheck {
  /// Commands may run.
  case passed
  /// The next command starts a check.
  case due
  case running
  /// The running check is about a database or prefix that a reload has replaced.
  case superseded
}

// Session commands would miss keys in format 1. Their calls therefore wait until each new master
// has been checked, and converted if necessary.
extension SessionRunner {
  /// Whether the call of a run may be sent before the check has passed. Starts the check if due.
  @inline(never)
  func mayPrecedeKeyFormatCheck(_ run: SessionRun) -> Bool {
    if run.operation?.convertsKeys == true { return true }
    if backlog.keyFormat == .due {
      backlog.keyFormat = .running
      var operation = SessionOperation.convertingKeys(backlog.context)
      let step = operation.start(nowMilliseconds: now)
      begin(ownClient(for: .keyFormat), operation, step, .keyFormat)
    }
    return false
  }

  /// Resumes the waiting commands, or passes them an error that another check would get too.
  func finishKeyFormatCheck(_ answer: SessionReply) {
    guard case .error(let text) = answer, backlog.keyFormat == .running else {
      backlog.keyFormat = backlog.keyFormat == .running ? .passed : .due
      return resumeWaiting()
    }
    backlog.keyFormat = .due
    // After one of the daemon's own errors, the next tick checks again if a command still waits.
    guard ErrorWord(of: text) == nil else { return }
    let refusal = "\(text) (while checking or converting the key format of sessions)"
    context.note(.masterRefuses(refusal), about: "key format")
    resumeWaiting(refusal: refusal)
  }

  /// Checks again after a reload has moved the sessions to another database or prefix.
  func sessionsMoved() {
    guard backlog.checksKeyFormat else { return }
    let isIdle = backlog.keyFormat == .passed || backlog.keyFormat == .due
    backlog.keyFormat = isIdle ? .due : .superseded
    // A conversion must not continue in another database, and mark that one as converted.
    restartScans()
  }

  /// Why a command has timed out although its master was available.
  func keyFormatReason(of client: Client) -> String? {
    guard backlog.keyFormat != .passed, route(client).view.isServing,
      route(client).sessionLink(of: client)?.isReady == true
    else { return nil }
    return "the key format of sessions is still being checked or converted; try again later"
  }
}

extension Worker {
  /// Makes session commands wait for a check of each master's key format. A cluster needs none.
  package func requireKeyFormatChecks() { sessions.backlog.requireKeyFormatChecks() }
}
