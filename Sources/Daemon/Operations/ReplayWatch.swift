// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Gateway
import Monitor
import Proxy
import ServiceLifecycle
import Synchronization
import Systemd

/// Keeps the workers' configuration in line with the `ReplayTrust`, which needs the nodes' ACLs.
package final class ReplayWatch: Sendable {
  private static let part = "aof-replay"

  private let state: Mutex<(configuration: GatewayConfiguration, trust: ReplayTrust)>

  /// - Parameter user: `redis.username`.
  package init(_ configuration: GatewayConfiguration, user: String?) {
    state = Mutex((configuration, ReplayTrust(user: user)))
  }

  /// The configuration for the workers.
  package var configuration: GatewayConfiguration {
    state.withLock { Self.restricted($0.configuration, by: $0.trust) }
  }

  /// Applies reloaded settings.
  package func reconfigure(_ gateway: Gateway, with configuration: GatewayConfiguration) {
    state.withLock { state in
      state.configuration = configuration
      gateway.reconfigure(Self.restricted(configuration, by: state.trust))
    }
  }

  private static func restricted(_ configuration: GatewayConfiguration, by trust: ReplayTrust)
    -> GatewayConfiguration
  {
    var configuration = configuration
    configuration.proxy.areStampsSuspended = !trust.allowsStamps
    configuration.proxy.newSessionRefusal = trust.sessionRefusal
    return configuration
  }

  /// Examines the nodes until the daemon stops.
  fileprivate func watch(_ daemon: RunningDaemon) async throws {
    var trust = state.withLock { $0.trust }
    guard trust == .unexamined else { return }
    while true {
      guard daemon.monitor.status.view.isServing else {
        try await Task.sleep(for: .milliseconds(trust == .unexamined ? 10 : 1000))
        continue
      }
      let nodes = await daemon.monitor.examineRestarts(withHold: false)
      let former = trust
      trust.update(with: nodes)
      if trust != former { apply(trust, nodes, daemon) }
      try await Task.sleep(for: .seconds(trust == .unexamined || trust == .refused ? 1 : 60))
    }
  }

  private func apply(
    _ trust: ReplayTrust, _ nodes: [DeploymentFacts.Server], _ daemon: RunningDaemon
  ) {
    let wantsStamps = state.withLock { state in
      state.trust = trust
      daemon.gateway.reconfigure(Self.restricted(state.configuration, by: trust))
      return state.configuration.proxy.isExactlyOnce
    }
    daemon.troubles.end(Self.part)
    if trust == .refused {
      daemon.troubles.begin(
        Self.part, "new sessions are refused, because a restart of Redis would lose them",
        advice: TransactionReplay.advice)
    }
    let unknown =
      "durability.exactlyOnce is suspended until the nodes' ACL allows +acl|dryrun, which shows "
      + "whether a restart would keep its writes"
    let outlook = trust == .refused ? "" : " Otherwise holdfastd's next start refuses new sessions."
    let known = TransactionReplay.warning(about: nodes).map { $0 + outlook }
    guard trust != .complete, let warning = known ?? (wantsStamps ? unknown : nil) else { return }
    daemon.events.post(
      JournalEvent(.configurationWarning, warning, fields: [("HOLDFAST_REASON", warning)]))
  }
}

/// Runs a ``ReplayWatch``.
package struct ReplayService: Service {
  private let watch: ReplayWatch
  private let daemon: RunningDaemon

  package init(_ watch: ReplayWatch, daemon: RunningDaemon) {
    (self.watch, self.daemon) = (watch, daemon)
  }

  package func run() async {
    await cancelWhenGracefulShutdown { try? await watch.watch(daemon) }
    // A service that returns early would end the daemon.
    try? await gracefulShutdown()
  }
}
