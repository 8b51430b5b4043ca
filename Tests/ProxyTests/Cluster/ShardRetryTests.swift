// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Proxy

/// Retries on a cluster never run a command twice.
@Suite struct ShardRetryTests {
  private let cluster = FakeCluster()
  private var rig: Rig { cluster.rig }

  @Test func aCrashRepeatsNoPartOfAPipeline() {
    let client = rig.connect()
    cluster.masters[0].isHoldingReplies = true
    #expect(rig.send(client, "INCR {a}", "INCR {b}", "INCR {c}", "INCR {a}") == [":1"])
    cluster.kill(0)
    cluster.promote(0)
    cluster.publish()
    #expect(client.replies() == ["-\(ErrorReply.uncertain)", ":1", ":2"])
    #expect(rig.send(client, "GET {a}", "GET {b}", "GET {c}") == ["2", "1", "1"])
    rig.expectNothingHeld()
  }

  /// A frozen master can wake and answer before the control plane has noticed its replacement.
  @Test(arguments: [true, false])
  func aSilentMastersWritesAreHeldUntilItIsVerified(isReplaced: Bool) {
    let client = rig.connect()
    let before = cluster.masters[0].store.values
    cluster.masters[0].isHoldingReplies = true
    rig.send(client, "SET {b}key value", "INCR {b}count")
    cluster.unavailable.insert(0)
    cluster.publish()
    cluster.masters[0].isHoldingReplies = false
    rig.advance(40)
    #expect(client.replies() == [])

    if isReplaced {
      cluster.masters[0].store.values = before
      cluster.promote(0)
    }
    cluster.unavailable.remove(0)
    cluster.publish()
    #expect(client.replies() == ["+OK", ":1"])
    #expect(cluster.value(of: "{b}key") == "value")
    rig.expectNothingHeld()
  }

  /// Lock libraries use scripts with several keys, of which only some exist.
  @Test func aLockScriptOutlastsTryAgain() {
    let client = rig.connect()
    rig.send(client, "SET {a}lock owner")
    cluster.open(slotOf: "{a}", to: 0)
    #expect(rig.send(client, "EVAL s 2 {a}lock {a}signal") == [])
    rig.advance(100)
    #expect(client.replies() == [])
    #expect(cluster.redirectCounts["TRYAGAIN", default: 0] > 1)
    cluster.close(slotOf: "{a}")
    rig.advance(100)
    #expect(client.replies() == ["+OK"])
    #expect(cluster.masters.flatMap(\.store.executed).count { $0.hasPrefix("EVAL") } == 1)
    rig.expectNothingHeld()
  }
}
