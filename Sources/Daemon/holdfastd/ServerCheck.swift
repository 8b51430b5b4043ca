// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor
import NIOPosix
import Operations
import Resolver
import Settings

extension Wiring {
  /// Runs the ``UpgradeCheck`` with a monitor that only watches, because a daemon may be running.
  func serverProblems(_ settings: Settings) async -> [String]? {
    var watched = monitor
    watched.policy = settings.failover.watchingOnly
    watched.names = NameResolver()
    watched.names.map(settings.redis.addressMap)
    watched.connectionName = HostEnvironment.connectionName
    if settings.cluster.isEnabled {
      watched.mode = .cluster(
        ClusterWatch(seeds: settings.cluster.addresses, onView: { _ in }, onNote: { _ in }))
    }
    let monitor = TopologyMonitor(
      configuration: watched, group: MultiThreadedEventLoopGroup(numberOfThreads: 1),
      onView: { _ in }, onNote: { _ in })
    let running = Task { await monitor.run() }
    defer { running.cancel() }
    return await UpgradeCheck.problems(settings, monitor)
  }
}
