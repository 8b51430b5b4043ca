// SPDX-License-Identifier: Apache-2.0
import Failover

/// Tracks whether this thread may have been stalled, in which case its view of the master is stale.
struct StallDetector {
  private enum State {
    case trusted
    /// Waiting for a view from after `since`. If the stall `isCertain`, nothing is sent meanwhile;
    /// otherwise only the replies to writes are held.
    case awaitingView(since: Int64, isCertain: Bool, reported: Int64)
  }

  private var state = State.trusted
  /// Whether the thread has not run for a while, and has sent no write since.
  private var hasGap = false
  private var lastWriteMilliseconds = Int64.min / 2

  var isSuspected: Bool { isCertain != nil }

  /// Whether the stall is certain; nil if none is suspected.
  var isCertain: Bool? {
    if case .awaitingView(_, let isCertain, _) = state { isCertain } else { nil }
  }

  mutating func noteGap() { hasGap = true }

  /// Returns whether this is the first write after a gap.
  mutating func noteWrite(at now: Int64) -> Bool {
    lastWriteMilliseconds = now
    return hasGap
  }

  func hasWritten(shortlyBefore time: Int64) -> Bool {
    time - lastWriteMilliseconds < LinkEvent.quietMilliseconds
  }

  /// Turns a gap into a suspicion. Returns whether the control plane must be asked for a view.
  mutating func suspect(isServing: Bool, at now: Int64) -> Bool {
    hasGap = false
    guard isServing, !isSuspected else { return false }
    state = .awaitingView(since: now, isCertain: false, reported: now)
    return true
  }

  mutating func confirm(at now: Int64) {
    state = .awaitingView(since: now, isCertain: true, reported: now)
  }

  /// Returns the view as far as it can be trusted. One that predates the stall does not end it.
  mutating func trusted(_ news: MasterView) -> MasterView {
    guard case .awaitingView(let since, let isCertain, _) = state else { return news }
    var view = news
    if news.heardMilliseconds >= since {
      state = .trusted
    } else if isCertain, news.isServing {
      view.state = .waiting(reason: "holdfastd was stalled and is re-verifying the master")
    }
    return view
  }

  func isReportOverdue(at now: Int64) -> Bool {
    if case .awaitingView(_, _, let reported) = state { now - reported >= 1_000 } else { false }
  }

  /// Returns the event to send to the control plane; nil if no stall is suspected.
  mutating func report(isRepeated: Bool, at now: Int64) -> LinkEvent? {
    guard case .awaitingView(let since, let isCertain, _) = state else { return nil }
    state = .awaitingView(since: since, isCertain: isCertain, reported: now)
    return isCertain ? .stalled(isRepeated: isRepeated) : .wasQuiet
  }
}
