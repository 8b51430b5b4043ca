// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// `failover.waitMilliseconds: 0` disables waiting for a master, but a healthy master still serves.
@Suite struct ZeroWaitTests {
  private let master = SessionCommandTests.master()
  private let rig: Rig
  private let client: FakeClient

  init() {
    rig = Rig.serving(master) {
      $0.waitMilliseconds = 0
      ($0.sparesMax, $0.closesSubscribers) = (0, false)
    }
    client = rig.connect()
  }

  /// Lets every connection attempt take 200 ms.
  private func connectSlowly(after action: () -> Void) {
    rig.isConnectHeld = true
    action()
    rig.advance(200)
    rig.isConnectHeld = false
    for (id, address) in rig.heldConnects { rig.open(id, address) }
    rig.advance(100)
  }

  @Test(arguments: [
    (["SELECT 3", "INCR a"], ":1"), (["MULTI", "INCR a", "EXEC"], "[:1]"), (["BLPOP q 1"], "nil"),
    (["SESSION.TOUCH \(SessionCommandTests.id)"], ":7"),
  ])
  func aRequestWaitsForItsConnection(_ commands: [String], _ reply: String) {
    connectSlowly { rig.push(client, Rig.bytes(commands)) }
    #expect(client.replies().last == reply)
    rig.expectNothingHeld()
  }

  @Test func aReadIsRetriedAfterItsConnectionIsReset() {
    connectSlowly {
      rig.push(client, "GET a")
      rig.endIteration()
      rig.cut(master)
    }
    #expect(client.replies() == ["nil"])
  }

  @Test func aSubscriberIsMovedAfterItsConnectionIsReset() {
    rig.send(client, "SUBSCRIBE news")
    connectSlowly { rig.cut(master) }
    master.publish("news", "text")
    rig.pump()
    #expect(client.replies() == ["[message news text]"])
  }

  @Test func aBlockingCommandFollowsARedirect() {
    let cluster = FakeCluster { $0.waitMilliseconds = 0 }
    let client = cluster.rig.connect()
    cluster.move(slotOf: "{a}", to: 0)
    #expect(cluster.rig.send(client, "BLPOP {a} 1") == [])
    cluster.publish()
    cluster.rig.advance(100)
    #expect(client.replies() == ["nil"])
  }

  @Test func theWaitForAConnectionIsBounded() {
    rig.isConnectHeld = true
    rig.push(client, "WATCH a")
    rig.advance(1_020)
    #expect(client.replies().first?.hasPrefix("-NOMASTER") == true)
  }

  @Test(arguments: ["no master", "fence", "rejection"])
  func nothingElseIsWaitedFor(_ fault: String) {
    switch fault {
    case "no master": rig.announce(.waiting(reason: "no answer"))
    case "fence": rig.fence()
    default:
      // A stamped write would wait for a new connection, which is no wait for a master.
      rig.send(client, "HOLDFAST.DURABILITY ASYNC")
      master.role = "slave"
    }
    rig.send(client, "INCR a")
    rig.advance(20)
    #expect(client.replies().first?.hasPrefix("-NOMASTER") == true)
  }
}
