// SPDX-License-Identifier: Apache-2.0
import Failover

/// Delays a shard's switch to its new master until a healthy old master has answered everything.
///
/// In a switchover, the old master pauses writes and then rejects them with `MOVED`. The control
/// plane can see the promotion first, and closing the connections then would make those writes
/// `UNCERTAIN`. Meanwhile the shard counts as waiting: nothing new is sent to the old master, and a
/// write that it still acknowledges is held. Held writes count as possibly lost, unless a
/// ``RejoinCheck`` shows that the new master has them.
struct MasterHandovers {
  /// The old master normally learns of the promotion within milliseconds.
  private static let waitMillisecondsMax: Int64 = 1_000

  /// The control plane's view, while a part of it is not applied.
  private(set) var pendingView: ClusterView?
  private var deadlines: [Int: Int64] = [:]

  /// Returns the view to apply now.
  mutating func admit(_ news: ClusterView, _ upstreams: [Upstream], at now: Int64) -> ClusterView {
    var (view, waiting) = (news, [Int: Int64]())
    for (upstream, master) in zip(upstreams, news.shards) {
      let shard = upstream.id.index
      let deadline = deadlines[shard] ?? now + Self.waitMillisecondsMax
      guard master.isFormerMasterResponsive, master.generation == upstream.view.generation + 1,
        now < deadline,
        upstream.awaitsRejoin
          || upstream.pool.all.contains(where: { $0.isReady && !$0.queue.isEmpty })
      else { continue }
      upstream.askAboutRejoin()
      waiting[shard] = deadline
      view.shards[shard] = upstream.view
      view.shards[shard].state = .waiting(reason: "the old master has yet to answer some commands")
    }
    (deadlines, pendingView) = (waiting, waiting.isEmpty ? nil : news)
    return view
  }
}
