// SPDX-License-Identifier: Apache-2.0
import Proxy
import Settings
import Systemd
import Testing

@testable import Failover
@testable import Operations

@Suite struct ReplicaShortageTests {
  private func shortage(
    available: Int?, minReplicas: Int, isInSync: Bool = true, isServing: Bool = true,
    after last: ReplicaShortage? = nil
  ) -> ReplicaShortage? {
    var view = MasterView(
      generation: 1, address: NodeAddress(host: "10.0.0.1", port: 6379), runID: "a",
      state: isServing ? .serving(isProvisional: false) : .waiting(reason: "no answer"))
    view.availableReplicaCount = available
    var durability = Settings().durability
    durability.replicas = isInSync ? .inSync : .all
    durability.minReplicas = minReplicas
    return ReplicaShortage(TrackerStatus(view: view), durability, after: last)
  }

  @Test func messageNamesMasterAndEffectOnWrites() {
    #expect(
      shortage(available: 0, minReplicas: 0)?.trouble.text
        == "writes are unprotected: no replica of 10.0.0.1:6379 is in sync")
    #expect(shortage(available: 1, minReplicas: 2)?.trouble.part == "durability.minReplicas")
    #expect(shortage(available: 1, minReplicas: 1) == nil)
    #expect(shortage(available: 0, minReplicas: 1, isInSync: false) == nil)
  }

  /// Writes skip a silent replica seconds before the servers mark it as down.
  @Test(arguments: [1, 2]) func aSilentOnlyReplicaIsAShortage(count: Int) {
    var view = MasterView(
      generation: 1, address: NodeAddress(host: "10.0.0.1", port: 6379), runID: "a",
      state: .serving(isProvisional: false))
    let replicas = (1...count).map { NodeAddress(host: "10.0.0.2", port: $0) }
    view.setHealthyReplicas(replicas, isCluster: false)
    view.roster?.silent = [replicas[0]: 5]
    let shortage = ReplicaShortage(TrackerStatus(view: view), Settings().durability)
    #expect(shortage?.trouble.part == (count == 1 ? "durability.replicas" : nil))
  }

  @Test func losingTheMasterDoesNotEndAShortage() {
    let short = shortage(available: 0, minReplicas: 1)
    let lost = shortage(available: 0, minReplicas: 1, isServing: false, after: short)
    #expect(ReplicaShortage.event(from: short, to: lost) == nil)
    #expect(shortage(available: 0, minReplicas: 1, isServing: false) == nil)
    #expect(shortage(available: 1, minReplicas: 1, after: lost) == nil)
  }

  @Test func onlyChangesAreLogged() {
    let short = shortage(available: 0, minReplicas: 1)
    #expect(ReplicaShortage.event(from: nil, to: short)?.priority == .warning)
    #expect(ReplicaShortage.event(from: short, to: short) == nil)
    #expect(ReplicaShortage.event(from: short, to: nil)?.priority == .info)
  }
}
