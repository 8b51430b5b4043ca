// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// A cluster's fast path, and the ways to leave it while commands are in flight.
@Suite struct DirectCommandTests {
  private let cluster = FakeCluster()
  private var rig: Rig { cluster.rig }

  private var counts: [Int] {
    let states = rig.worker.clients.all.compactMap(\.cluster)
    return [states.reduce(0) { $0 + $1.directCount }, states.reduce(0) { $0 + $1.pendingCount }]
  }

  @Test func aCommandWithSeveralKeysEndsTheFastPathUntilAllAreAnswered() {
    let client = rig.connect()
    cluster.masters[2].isHoldingReplies = true
    #expect(rig.send(client, "INCR {a}", "INCR {b}", "INCR {a}") == [])
    #expect(counts == [2, 0])
    #expect(rig.send(client, "MGET {b} {c}", "INCR {a}") == [])
    #expect(counts == [0, 3])
    cluster.masters[2].isHoldingReplies = false
    #expect(rig.send(client) == [":1", ":1", ":2", "[1 nil]", ":3"])
    rig.push(client, "GET {a}")
    #expect(counts == [1, 0])
    #expect(rig.send(client) == ["3"])
    rig.expectNothingHeld()
    #expect(rig.worker.miscounts == [])
  }

  @Test func aRedirectInTheMiddleOfAPipelineRepeatsOnlyItsCommand() {
    let client = rig.connect()
    cluster.masters[2].store.values[0, default: [:]]["{a}here"] = "0"
    cluster.open(slotOf: "{a}", to: 0)
    let commands = (0..<100).map { $0 == 70 ? "INCR {a}gone" : "INCR {a}here" }
    for command in commands { rig.push(client, command) }
    #expect(counts == [100, 0])
    let expected = (1...70).map { ":\($0)" } + [":1"] + (71...99).map { ":\($0)" }
    #expect(rig.send(client) == expected)
    #expect(cluster.masters[0].store.executed == ["INCR {a}gone"])
    rig.expectNothingHeld()
  }

  @Test func theTestSwitchDisablesTheFastPath() {
    let general = FakeCluster { $0.usesFastPaths = false }
    general.rig.push(general.rig.connect(), "GET {a}", "INCR {b}")
    let states = general.rig.worker.clients.all.compactMap(\.cluster)
    #expect(states.map(\.directCount) == [0] && states.map(\.pendingCount) == [2])
  }

  @Test func aCrashRetriesOnlyIdempotentCommands() {
    let client = rig.connect()
    cluster.masters[2].isHoldingReplies = true
    rig.send(client, "SET {a}1 x", "INCR {a}2", "GET {a}1", "INCR {b}")
    #expect(counts == [3, 0])
    cluster.kill(2)
    cluster.promote(2)
    cluster.publish()
    #expect(client.replies() == ["+OK", "-\(ErrorReply.uncertain)", "x", ":1"])
    #expect(cluster.value(of: "{a}2") == "1")
    rig.expectNothingHeld()
  }

  @Test func aClientThatDisconnectsReleasesItsBudget() {
    let client = rig.connect()
    cluster.masters[2].isHoldingReplies = true
    rig.send(client, "GET {a}", "GET {a}")
    rig.leave(client)
    cluster.masters[2].isHoldingReplies = false
    rig.pump()
    rig.expectNothingHeld()
    #expect(rig.worker.miscounts == [])
  }

  @Test func theQueueKeepsItsBytesWhileItIsNeverEmpty() throws {
    var queue = DirectCommands()
    let slot = try #require(HashSlot(index: 0))
    func frame(_ position: UInt64) -> [UInt8] { .command(["GET", "key\(position)"]) }
    for position in 0..<UInt64(1_000) {
      frame(position).withUnsafeBytes {
        queue.append(
          .init(
            position: position, slot: slot, isWrite: false, byteCount: $0.count,
            sentMilliseconds: 0), $0)
      }
      if position >= 3 {
        let first = queue.popFirst()
        #expect(first?.position == position - 3)
      }
    }
    let rest = queue.popAll()
    #expect(rest.map(\.bytes) == [997, 998, 999].map(frame))
  }
}
