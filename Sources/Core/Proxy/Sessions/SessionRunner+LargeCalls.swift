// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// Redis closes a connection whose request exceeds its limits. A call that might do so gets a
// separate link, so that it cannot make other clients' commands `UNCERTAIN`.
extension SessionRunner {
  /// Chooses the link for a call if this call or an earlier one is large. Returns nil if the call
  /// must wait, because calls on different links could overtake each other.
  @inline(never)
  func linkAmongLargeCalls(
    _ client: Client, _ position: UInt64, _ run: SessionRun, _ call: RedisCall
  ) -> Link? {
    let upstream = route(client)
    run.isIsolated =
      call.byteCount > RequestLimits.smallestBytes && !upstream.isKnownToAccept(call.byteCount)
    if run.isIsolated {
      return client.order.answered == position ? upstream.linkForLargeCalls() : nil
    }
    let earlier = client.sessionRuns.all.prefix { $0 !== run }
    return earlier.contains(where: \.isIsolated) ? nil : upstream.sessionLink(of: client)
  }
}

extension Upstream {
  fileprivate func isKnownToAccept(_ byteCount: Int) -> Bool {
    guard
      case .fresh(.settings(let settings)) = answers.find(
        RequestLimits.question, nowMilliseconds: now)
    else { return false }
    let limits = RequestLimits(settings)
    return limits.areKnown && limits.exceeded(by: byteCount) == nil
  }

  /// Opens the link on first use. Like any group, it is closed again when it is idle.
  fileprivate func linkForLargeCalls() -> Link? {
    var key = sessionGroup
    key.isForLargeCalls = true
    if pool.group(key) == nil, view.isServing, pool.databases.mayAsk(key, now: now) {
      pool.addGroup(key, count: 1, for: self)
      makeLinks()
    }
    return pool.group(key)?.first
  }
}
