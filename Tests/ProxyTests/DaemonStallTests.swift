// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import Testing

/// The rule: time in which the daemon did not run counts against neither Redis nor a client.
@Suite struct DaemonStallTests {
  /// The timers run before any socket is read, as they do after `SIGCONT`.
  private static func stall(_ shard: StampedShard, for milliseconds: Int64) {
    shard.rig.now += milliseconds
    shard.rig.worker.stalled(nowMilliseconds: shard.rig.now)
    shard.rig.worker.tick(nowMilliseconds: shard.rig.now)
    shard.announce()
  }

  @Test(arguments: [false, true], [6000, 60_000] as [Int64])
  func repliesThatArrivedMeanwhileAreDelivered(isCluster: Bool, milliseconds: Int64) {
    let requests = [
      ["INCR n"]: ":1", ["MULTI", "INCR n", "EXEC"]: "[:1]", ["BLPOP warm 0.1"]: "[warm 1]",
    ]
    for (commands, reply) in requests {
      let shard = StampedShard(isCluster: isCluster)
      let client = shard.execute(commands)
      Self.stall(shard, for: milliseconds)
      #expect(shard.replies(to: client).last == reply, "\(commands)")
    }
  }

  @Test(arguments: [false, true]) func aHeldReplyDoesNotExpire(isCluster: Bool) {
    let shard = StampedShard(isCluster: isCluster)
    let client = shard.rig.connect()
    shard.master.server.isHoldingWaits = true
    #expect(shard.rig.send(client, "INCR n").isEmpty)
    shard.master.server.isHoldingWaits = false
    Self.stall(shard, for: 60_000)
    #expect(shard.replies(to: client) == [":1"])
  }

  @Test func aDaemonStallDoesNotTriggerTheIdleClientTimeout() {
    let shard = StampedShard(isCluster: false) { $0.idleClientMilliseconds = 5000 }
    let client = shard.rig.connect()
    Self.stall(shard, for: 6000)
    #expect(shard.replies(to: client).isEmpty && !client.isClosed)
  }

  @Test func aSilentMasterTimesOutDespiteRepeatedStalls() {
    let shard = StampedShard(isCluster: false)
    shard.master.server.isFrozen = true
    shard.rig.send(shard.rig.connect(), "GET a")
    for _ in 0..<6 {
      Self.stall(shard, for: 1000)
      shard.rig.advance(1000, step: 100)
    }
    #expect(shard.rig.reports.contains(.timedOut))
  }
}
