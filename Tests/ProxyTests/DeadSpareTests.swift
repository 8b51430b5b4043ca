// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import TestSupport
import Testing

@testable import Proxy

/// The rule: a fault that breaks all connections costs a request one retry, in whatever order the
/// worker learns of them.
@Suite final class DeadSpareTests {
  /// A rig does not keep its cluster alive.
  private var cluster: FakeCluster?

  @Test(arguments: [false, true], [LinkEvent.closed, .tlsFailed("bad record")])
  func anUnsentTransactionSurvives(isCluster: Bool, event: LinkEvent) {
    let (rig, client) = makeRig(isCluster: isCluster, spares: 4)
    rig.push(client, "MULTI", "INCR {a}", "EXEC")
    breakConnections(of: rig, event) { false }
    #expect(client.replies() == ["+OK", "+QUEUED", "[:1]"])
  }

  @Test(arguments: [false, true]) func retriesAvoidDeadSpares(isCluster: Bool) {
    let commands = ["MULTI", "SET {a} 1", "GET {a}b", "EXEC"]
    for seed in TestRun.seeds(1...12, exploring: 200) {
      var random = SimulationRandom(state: seed)
      let (rig, client) = makeRig(isCluster: isCluster, spares: random.number(2...8))
      let answered = random.number(0...3)
      let received = random.number(answered...4)
      rig.push(client, Rig.bytes(Array(commands[..<answered])))
      rig.pump()
      rig.push(client, Rig.bytes(Array(commands[answered..<received])))
      breakConnections(of: rig) { random.chance(50) }
      rig.push(client, Rig.bytes(Array(commands[received...])))
      rig.pump()
      #expect(client.replies() == ["+OK", "+QUEUED", "+QUEUED", "[+OK nil]"], "seed \(seed)")
    }
  }

  private func makeRig(isCluster: Bool, spares: Int) -> (Rig, FakeClient) {
    cluster = isCluster ? FakeCluster { $0.sparesMax = spares } : nil
    let rig = cluster?.rig ?? Rig.serving { $0.sparesMax = spares }
    let client = rig.connect()
    // A shard gets its spares after its first transaction.
    rig.send(client, "MULTI", "GET {a}", "EXEC")
    rig.advance(200)
    return (rig, client)
  }

  /// Ends every connection, and reports the dedicated ones first, which is the worst order.
  private func breakConnections(of rig: Rig, _ event: LinkEvent = .closed, isFlushing: () -> Bool) {
    var broken = rig.sortedConnections
    for (_, connection) in broken { connection.end() }
    while !broken.isEmpty {
      if isFlushing() { rig.endIteration() }
      let dedicated = broken.firstIndex {
        if case .dedicated? = rig.worker.context.links[$0.0]?.purpose { true } else { false }
      }
      rig.drop(broken.remove(at: dedicated ?? 0).1, event: event)
    }
    rig.advance(500)
  }
}
