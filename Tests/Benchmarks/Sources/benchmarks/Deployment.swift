// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Proxy
import RESP

/// The topology and settings under which a benchmark runs.
struct Deployment {
  let kind: DeploymentKind
  /// Whether it has the settings that `holdfast init` writes, and two replicas per master.
  var isRecommended = true

  static let asynchronousSuffix = ", asynchronous"
  static let replicas = [7100, 7101].map { NodeAddress(host: "127.0.0.1", port: $0) }

  /// The end of a benchmark's name.
  var suffix: String {
    (kind == .cluster ? ", cluster" : "") + (isRecommended ? "" : Self.asynchronousSuffix)
  }

  var shardCount: Int { kind == .cluster ? 3 : 1 }

  func shard(ofSlot slot: Int) -> Int { slot * shardCount / HashSlot.count }

  static func runID(port: Int) -> String { "run-\(port)" }

  /// Returns a worker that knows this deployment's masters.
  func makeWorker(nowMilliseconds now: Int64) throws -> Worker {
    let worker = Worker(configuration: try configuration())
    let masters = (7000..<7000 + shardCount).map(master)
    if kind == .cluster {
      var slots = SlotMap()
      for slot in 0..<HashSlot.count { slots[slot] = shard(ofSlot: slot) }
      worker.clusterChanged(ClusterView(shards: masters, slots: slots), nowMilliseconds: now)
    } else {
      worker.masterChanged(masters[0], nowMilliseconds: now)
    }
    return worker
  }

  private func master(port: Int) -> MasterView {
    var view = MasterView(
      generation: 1, address: NodeAddress(host: "127.0.0.1", port: port),
      runID: Self.runID(port: port), state: .serving(isProvisional: false))
    if isRecommended { view.setHealthyReplicas(Self.replicas, isCluster: kind == .cluster) }
    return view
  }

  /// The daemon's own parser would add NIO and TLS to this build. A setting that is unknown here
  /// fails the benchmark instead, so that it cannot drift from `holdfast init`.
  private func configuration() throws -> ProxyConfiguration {
    var configuration = isRecommended ? ProxyConfiguration() : .asynchronous
    if kind == .cluster { configuration.cluster = ClusterOptions(foldsDatabases: false) }
    guard isRecommended else { return configuration }
    for setting in Feature.recommended(for: kind).filter({ !$0.isDefault }).flatMap(\.settings) {
      switch setting {
      case (Feature.slowNodes.key, _): break  // Only the control plane uses it.
      case (Feature.hostLoss.key, let limit):
        configuration.hostLoss = Int64(limit).flatMap { HostLossTiming(limitMilliseconds: $0) }
      case ("failover.slowReads", "fail"):
        configuration.retriesSlowReads = false
      default:
        throw BenchmarkError(description: "add \(setting.key): \(setting.value) to \(#fileID)")
      }
    }
    return configuration
  }
}

extension ProxyConfiguration {
  /// Opts out of everything that waits for replicas, and of exactly-once writes.
  static var asynchronous: Self {
    var configuration = Self()
    (configuration.durability, configuration.sessionLeaseMilliseconds) = (.async, 0)
    configuration.isExactlyOnce = false
    return configuration
  }
}
