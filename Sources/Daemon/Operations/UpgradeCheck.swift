// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Gateway
import Monitor
import Proxy
import RESP
import Sessions
import Settings

/// Finds out whether this release could take over from a running one without failing requests.
package enum UpgradeCheck {
  private static let timeout = Duration.seconds(10)
  /// How long writes may lack a replica before that counts, as during a failover.
  private static let shortageTime = Duration.seconds(3)

  /// Returns the problems with their fixes, or nil if no master could be asked.
  ///
  /// - Parameter monitor: A running monitor that changes nothing on the servers.
  package static func problems(_ settings: Settings, _ monitor: TopologyMonitor) async -> [String]?
  {
    func isKnown(_ status: TrackerStatus) -> Bool {
      let views = status.cluster?.owners.map(\.view) ?? [status.view]
      return status.view.isServing
        && (status.layout == nil || views.allSatisfy { $0.availableReplicaCount != nil })
    }
    func shortage(_ status: TrackerStatus) -> String? {
      ReplicaShortage(status, settings.durability)?.pauseReason
    }
    guard await poll(monitor, for: timeout, until: isKnown) else { return nil }
    _ = await poll(monitor, for: shortageTime) { shortage($0) == nil }
    var facts = DeploymentFacts()
    facts.look(at: settings, reservedDescriptorCount: 0)
    let replicas = shortage(monitor.status).map {
      "Writes would fail, because \($0). Restore a replica, remove the dead ones from the servers' "
        + "lists, or set durability.minReplicas: 0."
    }
    let keyFormat = await keyFormatProblem(settings, monitor)
    return await monitor.examine(facts).refusals + [replicas, keyFormat].compactMap { $0 }
  }

  /// The running release serves sessions while it converts their keys. This one would not.
  private static func keyFormatProblem(_ settings: Settings, _ monitor: TopologyMonitor) async
    -> String?
  {
    guard !settings.cluster.isEnabled, let master = monitor.status.view.address else { return nil }
    let sessions = settings.gateway.proxy.sessions
    let (key, current) = ClusterKeyNames(prefix: sessions.prefix, database: Int(sessions.database))
      .requiredLayout
    let read = [
      ["SELECT", "\(sessions.database)"], ["GET", String(decoding: key, as: UTF8.self)],
    ]
    guard let replies = await monitor.replies(to: read, at: master), replies.first == .simple("OK"),
      case .bulk(let layout)? = replies.last, !layout.elementsEqual(current.utf8)
    else { return nil }
    return
      "Sessions would stop while their keys are converted from format 1. Run 'holdfast sessions "
      + "upgrade --yes' with the running release first."
  }

  private static func poll(
    _ monitor: TopologyMonitor, for time: Duration, until isDone: (TrackerStatus) -> Bool
  ) async -> Bool {
    let deadline = ContinuousClock.now + time
    while !isDone(monitor.status) {
      guard .now < deadline, (try? await Task.sleep(for: .milliseconds(20))) != nil else {
        return false
      }
    }
    return true
  }
}
