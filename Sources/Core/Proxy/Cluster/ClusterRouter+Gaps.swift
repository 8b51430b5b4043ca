// SPDX-License-Identifier: Apache-2.0
import Failover

// A cluster's nodes pass published messages to each other without any confirmation, so a subscriber
// can miss messages because of another shard.
extension ClusterRouter {
  /// Reports a gap when a shard returns from a failure, because its master may not have passed on
  /// its last messages. A subscriber that is moving to another connection gets its report after the
  /// move.
  func reportGaps(from before: [MasterView], to shards: [MasterView]) {
    var (hasReturned, hasFailed) = (false, false)
    for (index, new) in shards.enumerated() where new.isServing {
      let served = servedGenerations.updateValue(new.generation, forKey: index)
      guard index < before.count, !before[index].isServing || served != new.generation else {
        continue
      }
      let isSwitchover = new.isFormerMasterResponsive && served.map { $0 + 1 } == new.generation
      // After the daemon's start, the shards are verified one by one.
      (hasReturned, hasFailed) = (true, hasFailed || served != nil && !isSwitchover)
    }
    guard hasReturned else { return }
    for client in clients.all
    where client.lane == nil && client.dedicatedLink != nil && client.block != .moving {
      let subscriptions = client.pinned.subscriptions
      // After a missed revocation, the app would keep a revoked session's socket open, so these
      // subscribers get a gap notice even after a switchover.
      let isCautious = subscriptions.wantsRevocations && subscriptions.wantsGaps
      if isCautious || hasFailed && subscriptions.receivesFromAllShards {
        context.subscriberGaps.report(to: client, at: client.upstream)
      }
    }
  }
}
