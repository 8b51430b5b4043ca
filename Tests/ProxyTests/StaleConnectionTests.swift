// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import Testing

@testable import Proxy

/// Nothing is sent where it could run on the wrong process, or before an older copy of itself.
@Suite struct StaleConnectionTests {
  @Test(arguments: [true, false], [true, false])
  func aLostTransactionIsRetriedOnlyAfterItsConnectionIsKilled(
    canKill: Bool, losesSharedLink: Bool
  ) throws {
    let master = FakeMaster()
    master.fault = { line, _ in
      !canKill && line.hasPrefix("CLIENT KILL") ? .error("ERR unknown command 'CLIENT'") : nil
    }
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.isFrozen = true
    rig.push(client, "MULTI", "SET a old", "EXEC")
    rig.pump()
    let stale = try #require(master.readyConnections.first { !$0.inbox.isEmpty })
    // The network delays this connection's bytes until after the retry.
    let delayed = stale.inbox
    stale.inbox = []
    if losesSharedLink { rig.drop(try #require(rig.shared(master))) }
    rig.drop(stale)
    master.isFrozen = false
    rig.advance(500)
    let isAcknowledged = client.replies().last == "[+OK]"
    #expect(isAcknowledged == canKill)
    #expect(client.isClosed == !canKill)
    if isAcknowledged { rig.send(client, "SET a new") }
    stale.inbox = delayed
    stale.run()
    #expect(master.store.values[0]?["a"] == (isAcknowledged ? "new" : "old"))
    rig.expectNothingHeld()
  }

  @Test func aBusyProcessIsNotUsedBeforeItsRunIDIsKnown() {
    let rig = Rig.serving()
    let client = rig.connect()
    let other = FakeMaster(runID: "run-b")
    other.isBusy = true
    let former = rig.masters.updateValue(other, forKey: other.port)
    former.map(rig.cut)
    rig.advance(200)
    other.isBusy = false
    rig.push(client, "SET a 1")
    rig.advance(2000)
    #expect(other.store.executed.isEmpty)
    #expect(rig.reports.contains(.runIDChanged("run-b")))
  }
}
