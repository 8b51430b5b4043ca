// SPDX-License-Identifier: Apache-2.0
import Failover

// What happens when there is another master, or more is known about the present one.
extension Shard {
  /// The control plane has another view of the master.
  public func masterChanged(_ news: MasterView, nowMilliseconds: Int64) {
    let view = settlingDoubt(news)
    guard view != self.view else { return }
    now = nowMilliseconds
    noteCalm()
    let isNewGeneration = view.generation != self.view.generation
    let hadMaster = self.view.address != nil
    let wasFenced = isFenced
    let isNewFailover = view.failoverNumber != self.view.failoverNumber
    // The provisional writes were never confirmed. They count for the failover so far, not for a
    // new one.
    if isNewGeneration {
      meter.lost(held.endProvisional())
      meter.forgetTrouble()
    }
    if isNewFailover, let last = meter.beginFailover(nowMilliseconds: now),
      self.view.failoverNumber > 0
    {
      outbox.append(.figures(self.view.failoverNumber, last))
    }
    if view.allowsLocks, !self.view.allowsLocks { meter.endFailover(nowMilliseconds: now) }
    if !view.allowsLocks { meter.noteUnrest() }
    if !view.isServing, self.view.isServing { meter.lostMaster() }
    follow(view)
    if isNewGeneration {
      links.databases.askAgain(now: now)
      let writesBehind = writesBehindHeld()
      for link in links.all where link.state != .idle && link.generation != view.generation {
        closeLink(link, event: nil)
      }
      if hadMaster { links.switched(at: now) }
      for link in links.all {
        link.failureCount = 0
        link.connectMilliseconds = now
      }
      endHeldOfOldGenerations(writesBehind)
      natives.masterChanged(at: now)
      restartNatives()
    } else {
      if !view.isProvisional, view.isServing { _ = held.endProvisional() }
      followFence(was: wasFenced)
    }
    switch view.state {
    case .serving:
      makeLinks()
      wakeMasterWaiters()
      for link in links.all where link.isReady { resendDue(link) }
      resumeNatives()
    case .hopeless:
      failWaiters()
      resumeNatives()
    case .waiting: break
    }
    runResumeQueue()
  }

  /// What requests go through from now on may be the first signs of another failover.
  func noteCalm() {
    let isPutOff = links.all.contains { link in
      link.deferred.commands.contains { $0.due.kind != .driverLock }
    }
    meter.noteCalm(
      isQuiet: view.allowsLocks && waiting.count(.master) == 0 && !isPutOff, nowMilliseconds: now)
  }

  /// This thread got no time for a while. What it knows of the master may be over, so requests wait
  /// until the control plane has looked, and has published a view. So do replies to writes.
  public func stoodStill(nowMilliseconds: Int64) {
    held.doubt()
    waiting.doubt = Doubt(
      sinceMilliseconds: nowMilliseconds, isStandstill: true, toldMilliseconds: nowMilliseconds)
    masterChanged(view, nowMilliseconds: nowMilliseconds)
    reportDoubt(isRepeated: false)
  }

  /// The view of the same generation has changed: more may be certain now.
  private func followFence(was wasFenced: Bool) {
    if isFenced && !wasFenced { endBlockingWrites() }
    releaseHeld()
  }

  /// No master can come: nobody waits for one.
  private func failWaiters() {
    for client in takeWaiters(where: { _ in true }) {
      noteWait(client)
      waiting.end(client)
    }
    for link in links.all { expire(link, all: true) }
  }
}
