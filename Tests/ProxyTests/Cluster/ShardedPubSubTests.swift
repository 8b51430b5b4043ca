// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Subscriptions on a cluster. The channels `{a}` and `{d}` are in different slots of shard 2.
@Suite struct ShardedPubSubTests {
  private let cluster = FakeCluster { $0.closesSubscribers = false }
  private var rig: Rig { cluster.rig }

  private func subscribers(of channel: String, at shard: Int) -> [FakeConnection] {
    cluster.masters[shard].readyConnections.filter {
      !$0.isAbandoned && $0.otherChannels["S"]?.contains(channel) == true
    }
  }

  /// Sends a message from the owner of the channel's slot, and returns what the client receives.
  private func deliver(_ channel: String, to client: FakeClient) -> [String] {
    for connection in subscribers(of: channel, at: cluster.owner(of: channel)) {
      connection.outbox.writePushHeader(3, connection.version)
      for word in ["smessage", channel, "m"] { connection.outbox.writeBulk(word) }
    }
    rig.pump()
    return client.replies()
  }

  /// Ends the subscriptions to a channel, as a node does when it loses the slot.
  private func revoke(_ channel: String, at shard: Int) {
    for connection in subscribers(of: channel, at: shard) {
      _ = connection.otherChannels["S"]?.remove(channel)
      let count = connection.otherChannels["S"]?.count ?? 0
      connection.outbox.writePushHeader(3, connection.version)
      for word in ["sunsubscribe", channel] { connection.outbox.writeBulk(word) }
      connection.outbox.writeInteger(Int64(count))
    }
    rig.pump()
  }

  @Test func aConnectionHoldsTheChannelsOfOneShard() {
    let client = rig.connect()
    let replies = rig.send(client, "SSUBSCRIBE {a}", "SSUBSCRIBE {b}", "SSUBSCRIBE {d}")
    let refusal = "-\(ErrorReply.dedicatedOnOtherShard)"
    #expect(replies == ["[ssubscribe {a} :1]", refusal, "[ssubscribe {d} :2]"])
    #expect(rig.send(client, "SSUBSCRIBE {a} {d}") == ["-\(ErrorReply.crossSlot)"])
    #expect(deliver("{a}", to: client) == ["[smessage {a} m]"])
    #expect(rig.send(client, "SUNSUBSCRIBE {b}") == ["[sunsubscribe {b} :2]"])
    #expect(rig.send(client, "SUNSUBSCRIBE {a}") == ["[sunsubscribe {a} :1]"])
    #expect(
      rig.send(client, "SUNSUBSCRIBE", "SSUBSCRIBE {b}")
        == ["[sunsubscribe {d} :0]", "[ssubscribe {b} :1]"])
    #expect(deliver("{b}", to: client) == ["[smessage {b} m]"])
    rig.send(rig.connect(), "SPUBLISH {c} m")
    #expect(cluster.masters[1].log.contains("SPUBLISH {c} m"))
    #expect(cluster.redirectCounts.isEmpty)
    rig.expectNothingHeld()
  }

  @Test(arguments: [false, true]) func channelsAreRestoredAfterAFailover(isPlanned: Bool) {
    let client = rig.connect()
    rig.send(client, "SSUBSCRIBE {a}", "SSUBSCRIBE {d}")
    if isPlanned { revoke("{a}", at: 2) } else { cluster.kill(2) }
    cluster.promote(2)
    cluster.isDown = true
    cluster.publish()
    rig.advance(100)
    cluster.isDown = false
    rig.advance(400)
    #expect(deliver("{a}", to: client) == ["[smessage {a} m]"])
    #expect(deliver("{d}", to: client) == ["[smessage {d} m]"])
  }

  @Test(arguments: [false, true]) func subscribersLeaveAShardWithoutAMaster(isSilent: Bool) {
    let (client, sharded) = (rig.connect(), rig.connect())
    rig.send(client, "SUBSCRIBE news")
    rig.send(sharded, "SSUBSCRIBE {b}")
    if isSilent {
      cluster.masters[0].isFrozen = true
      cluster.lost = [0]
      cluster.publish()
    } else {
      cluster.kill(0)
    }
    rig.advance(100)
    cluster.masters[1].publish("news", "m")
    rig.pump()
    #expect(client.replies() == ["[message news m]"])
    cluster.lost = []
    cluster.promote(0)
    cluster.publish()
    rig.advance(100)
    #expect(deliver("{b}", to: sharded) == ["[smessage {b} m]"])
    rig.expectNothingHeld()
  }

  @Test func aSubscribersCommandIsRejectedInsteadOfRedirected() {
    let client = rig.connect()
    rig.send(client, "SUBSCRIBE news")
    #expect(rig.send(client, "GET {a}") == ["-\(ErrorReply.subscribed("get"))"])
  }

  @Test func aSubscriptionFollowsItsSlot() {
    let client = rig.connect()
    rig.send(client, "SSUBSCRIBE {a}")
    cluster.move(slotOf: "{a}", to: 0)
    revoke("{a}", at: 2)
    rig.advance(100)
    cluster.publish()
    rig.advance(400)
    #expect(deliver("{a}", to: client) == ["[smessage {a} m]"])
    #expect(rig.send(client, "SUNSUBSCRIBE {a}") == ["[sunsubscribe {a} :0]"])
    rig.expectNothingHeld()
  }

  @Test func aClientWhoseChannelsEndUpOnTwoShardsIsClosed() {
    let client = rig.connect()
    rig.send(client, "SSUBSCRIBE {a}", "SSUBSCRIBE {d}")
    cluster.move(slotOf: "{a}", to: 0)
    cluster.publish()
    revoke("{a}", at: 2)
    rig.advance(400)
    #expect(client.isClosed)
    #expect(client.replies().isEmpty)
  }

  @Test func aRedirectedSubscriptionIsRepeatedInOrder() {
    let client = rig.connect()
    cluster.move(slotOf: "{a}", to: 0)
    #expect(rig.send(client, "SSUBSCRIBE {a}", "SSUBSCRIBE {b}").isEmpty)
    cluster.publish()
    rig.advance(100)
    #expect(client.replies() == ["[ssubscribe {a} :1]", "[ssubscribe {b} :2]"])
    rig.expectNothingHeld()
  }

  @Test func aSubscriptionThatKeepsBeingRejectedTimesOut() {
    let client = rig.connect()
    cluster.isDown = true
    rig.send(client, "SSUBSCRIBE {a}")
    rig.advance(16_000, step: 500)
    let error = ErrorReply.noMaster("the cluster is down")
    #expect(client.replies() == ["-\(error)"])
    #expect(client.isClosed)
  }

  @Test func aCommandOnAnotherShardDoesNotOvertakeASubscription() {
    let client = rig.connect()
    rig.send(client, "HELLO 3", "SUBSCRIBE first")
    cluster.masters[0].isFrozen = true
    #expect(rig.send(client, "SUBSCRIBE second", "INCR {a}").isEmpty)
    cluster.masters[0].isFrozen = false
    #expect(rig.send(client) == [">[subscribe second :2]", ":1"])
  }

  @Test func subscribersAreCountedOnAllShards() {
    for (shard, master) in cluster.masters.enumerated() {
      let counts = Array("*2\r\n$1\r\nc\r\n:\(shard)\r\n".utf8)
      let channels = Array("*2\r\n$1\r\nc\r\n$1\r\n\(shard)\r\n".utf8)
      master.fault = { command, _ in
        guard command.hasPrefix("PUBSUB") else { return nil }
        return Fault.bytes(command.hasSuffix("CHANNELS") ? channels : counts, isLast: false)
      }
    }
    let replies = rig.send(
      rig.connect(), "PUBSUB NUMSUB c", "PUBSUB SHARDNUMSUB c", "PUBSUB SHARDCHANNELS",
      "PUBSUB CHANNELS")
    #expect(replies == ["[c :3]", "[c :3]", "[c 0 1 2]", "[c 0 1 2]"])
  }
}
