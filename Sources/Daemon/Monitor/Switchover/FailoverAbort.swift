// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Makes a leader stop waiting for a replica that it cannot promote.
///
/// Sentinel has no command for that, so this shortens its `failover-timeout` for a moment. The
/// leader itself then either aborts or completes the promotion, never both (`sentinel.c`,
/// `sentinelFailoverWaitPromotion`).
struct FailoverAbort {
  /// Long enough for a failover, in case the old value cannot be restored.
  private static let timeoutMilliseconds: Int64 = 3000
  private static let pollInterval = Duration.milliseconds(50)
  private static let pollsMax = 20
  private static let restorationsMax = 10

  let masterName: String
  let links: ServerLinks

  /// Does nothing if `SENTINEL SET` is denied.
  ///
  /// - Parameter leader: The leader's current report.
  func send(to leader: SentinelPoll) async {
    guard let usual = leader.record?.failoverTimeoutMilliseconds, usual > Self.timeoutMilliseconds,
      let link = await connect(to: leader)
    else { return }
    let replies = try? await link.ask([command(Self.timeoutMilliseconds)])
    if case .error(let text)? = replies?.first, text.hasPrefix("NOPERM") { return }
    for _ in 0..<Self.pollsMax {
      try? await Task.sleep(for: Self.pollInterval)
      guard let poll = try? await link.poll(masterName), poll.master == leader.master,
        poll.record?.flags.contains(.failoverInProgress) == true
      else { break }
    }
    // An unstructured task, because a canceled one could not send the command.
    await Task { await restore(usual, at: leader) }.value
  }

  private func restore(_ timeout: Int64, at leader: SentinelPoll) async {
    for _ in 0..<Self.restorationsMax {
      if (try? await connect(to: leader)?.require(command(timeout))) != nil { return }
      try? await Task.sleep(for: Self.pollInterval * 4)
    }
  }

  /// Returns nil if the address leads to another sentinel.
  private func connect(to leader: SentinelPoll) async -> ServerLink? {
    let link = try? await links.open(leader.address)
    return (try? await link?.poll(masterName).id) == leader.id ? link : nil
  }

  private func command(_ timeout: Int64) -> [String] {
    ["SENTINEL", "SET", masterName, "failover-timeout", "\(timeout)"]
  }
}
