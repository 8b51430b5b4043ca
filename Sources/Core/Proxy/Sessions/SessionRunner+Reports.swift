// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

// What operators learn about session commands. Only a client's final reply is reported, because an
// attempt that is repeated has not failed.
extension SessionRunner {
  /// Counts the wait of a call that could not be sent, unless it is background work.
  func endDelay(of run: SessionRun, _ client: Client, _ position: UInt64) {
    // A routine renewal of the session lease takes at most one round.
    guard let delay = run.delay.take(), now - delay.since > Barrier.sliceMilliseconds else {
      return
    }
    switch run.origin.purpose {
    case .end, .cleanup, .keyFormat, .call, .part: return
    case .client, .asked, .readAhead: break
    }
    if case .part(let part) = run.purpose {
      // The router counts a step once, however many shards have delayed it.
      part.request.awaitedTarget = part.target
      return
    }
    route(client).meter.waited(
      .init(client: client.id, position: position), milliseconds: now - delay.since,
      for: delay.reason, total: context.timeWaited(by: client, position))
  }

  /// Counts an error with which the host has answered a command.
  func noteRefusal(_ reply: SessionReply, _ word: ErrorWord?, _ run: SessionRun, of client: Client)
  {
    if word == .noMaster { route(client).meter.noMaster() }
    guard word == .noMaster || word == .lockBusy,
      let incident = SessionIncident(
        lock: run.arguments, user: run.lockUser?.user ?? [], refusal: reply)
    else { return }
    context.meter.refusedLock(isBusy: word == .lockBusy)
    if word == .lockBusy { report(incident, of: client) }
  }

  /// Tells the host once that a paused save is waiting for a lock.
  func listIfBlocked(_ run: SessionRun, _ client: Client, _ position: UInt64) {
    guard !run.isListedAsWaiter, let wait = run.operation?.lockWait else { return }
    run.isListedAsWaiter = true
    hostCommands.ask(.save(.waiting(wait)), of: client, position)
  }

  func report(_ incident: SessionIncident, of client: Client) {
    context.meter.noticed(incident)
    // A visitor's own logout is routine.
    guard incident.kind != .destroyed else { return }
    log(.incident(incident, pid: client.peer?.pid ?? 0))
  }

  func log(_ note: SessionNote) {
    if case .bindingMismatch = note { context.meter.mismatchedBinding() }
    guard let leftOut = context.meter.notes.admits(note, at: now) else { return }
    context.outbox.append(.sessionNote(note, leftOut: leftOut))
  }
}
