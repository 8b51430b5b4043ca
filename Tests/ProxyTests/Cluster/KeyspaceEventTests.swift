// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

extension FakeCluster {
  /// Sends a message from every master to its own subscribers, with the shard as its text. A
  /// pattern must end with its only `*`.
  fileprivate func emit(_ channel: String) {
    for (shard, master) in masters.enumerated() {
      master.publish(channel, "\(shard)")
      for connection in master.readyConnections {
        let patterns: Set<String> = connection.otherChannels["P"] ?? []
        for pattern in patterns.sorted() where channel.starts(with: pattern.dropLast()) {
          let words: [String] = ["pmessage", pattern, channel, "\(shard)"]
          connection.outbox.writePushHeader(4, connection.version)
          for word in words { connection.outbox.writeBulk(word) }
        }
      }
    }
    rig.pump()
  }
}

/// Keyspace notifications on a cluster, where each master sends only its own.
@Suite struct KeyspaceEventTests {
  private let cluster = FakeCluster { $0.closesSubscribers = false }
  private var rig: Rig { cluster.rig }
  private let channel = "__keyevent@0__:del"

  private func messages(from shards: [Int]) -> [String] {
    shards.map { "[message \(channel) \($0)]" }
  }

  private func expectEvents(
    for client: FakeClient, from shards: [Int], sourceLocation: SourceLocation = #_sourceLocation
  ) {
    cluster.emit(channel)
    #expect(client.replies().sorted() == messages(from: shards), sourceLocation: sourceLocation)
  }

  @Test(arguments: [2, 3]) func everyMastersEventsArriveOnce(version: Int) {
    let client = rig.connect()
    let mark: String = version == 3 ? ">" : ""
    rig.send(client, "HELLO \(version)")
    let confirmations: [String] = [
      "\(mark)[subscribe news :1]", "\(mark)[subscribe \(channel) :2]",
    ]
    #expect(rig.send(client, "SUBSCRIBE news \(channel)") == confirmations)
    cluster.emit(channel)
    let expected: [String] = messages(from: [0, 1, 2]).map { mark + $0 }
    #expect(client.replies().sorted() == expected)
    cluster.emit("news")
    #expect(client.replies() == ["\(mark)[message news 0]"])
    #expect(rig.send(client, "UNSUBSCRIBE \(channel)") == ["\(mark)[unsubscribe \(channel) :1]"])
    expectEvents(for: client, from: [])
    rig.advance(20)
    #expect(rig.worker.clients.count == 1, "the listeners end with the subscription")
    rig.expectNothingHeld()
    #expect(rig.worker.miscounts == [])
  }

  @Test func aPatternThatAlsoMatchesOtherChannelsGetsTheirMessagesOnce() {
    let client = rig.connect()
    #expect(rig.send(client, "PSUBSCRIBE *") == ["[psubscribe * :1]"])
    cluster.emit("news")
    #expect(client.replies() == ["[pmessage * news 0]"])
    cluster.emit(channel)
    #expect(client.replies().count == 3)
    #expect(rig.worker.statistics.clients == 1)
    rig.leave(client)
    #expect(rig.worker.clients.count == 0)
  }

  @Test func listenersFollowFailoversOutagesAndNewShards() {
    let client = rig.connect()
    rig.send(client, "SUBSCRIBE \(channel)")
    cluster.promote(0)
    cluster.addShard()
    cluster.publish()
    rig.advance(200)
    expectEvents(for: client, from: [0, 1, 2, 3])
    cluster.kill(1)
    rig.advance(16_000, step: 500)
    expectEvents(for: client, from: [0, 2, 3])
    cluster.promote(1)
    cluster.publish()
    rig.advance(200)
    expectEvents(for: client, from: [0, 1, 2, 3])
    rig.expectNothingHeld()
  }

  @Test func aListenersFailoverIsReportedAsAGap() {
    let client = rig.connect()
    #expect(rig.send(client, "SUBSCRIBE __holdfast__:gap", "SUBSCRIBE \(channel)").count == 2)
    cluster.promote(2)
    cluster.publish()
    rig.advance(200)
    #expect(client.replies() == ["[message __holdfast__:gap generation 2]"])
  }

  @Test func aSilentShardDelaysTheConfirmationOnlyBriefly() {
    let client = rig.connect()
    cluster.masters[2].isFrozen = true
    #expect(rig.send(client, "SUBSCRIBE \(channel)").isEmpty)
    expectEvents(for: client, from: [])
    rig.advance(1_200)
    #expect(client.replies() == ["[subscribe \(channel) :1]"])
    cluster.masters[2].isFrozen = false
    rig.advance(100)
    expectEvents(for: client, from: [0, 1, 2])
  }

  @Test func foldedDatabasesKeepTheirNumbers() {
    let folding = FakeCluster(foldsDatabases: true)
    let client = folding.rig.connect()
    folding.rig.send(client, "SUBSCRIBE __keyevent@1__:del", "PSUBSCRIBE __keyevent@12__:*")
    folding.emit(channel)
    var expected: [String] = []
    for shard in 0..<3 {
      expected.append("[message __keyevent@1__:del \(shard)]")
      expected.append("[pmessage __keyevent@12__:* __keyevent@12__:del \(shard)]")
    }
    #expect(client.replies().sorted() == expected.sorted())
  }

  @Test func theNumberOfNamesIsLimited() {
    let names: [String] = (0...KeyspaceSubscriber.namesMax).map { "__keyspace@0__:\($0)" }
    let command = "SUBSCRIBE " + names.joined(separator: " ")
    #expect(rig.send(rig.connect(), command) == ["-\(ErrorReply.tooManyKeyspaceSubscriptions)"])
    #expect(rig.worker.clients.count == 1)
  }

  @Test func theEventFlagsReachNewMastersAndNewShards() {
    let enabled = FakeCluster { $0.areKeyspaceEventsOpen = true }
    #expect(
      enabled.rig.send(enabled.rig.connect(), "CONFIG SET notify-keyspace-events Egx") == ["+OK"])
    enabled.promote(1)
    enabled.addShard()
    enabled.publish()
    let flags: [String] = enabled.masters.map { $0.keyspaceEvents }
    #expect(flags == ["Egx", "Egx", "Egx", "Egx"])
  }
}
