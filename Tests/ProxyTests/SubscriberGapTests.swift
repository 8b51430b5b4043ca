// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// The rule: with `failover.onLostSubscription: close`, a subscriber gets each message, a gap
/// notice or a closed connection.
@Suite struct SubscriberGapTests {
  private static let quiet = SubscriberGaps.quietMilliseconds + 200
  private static let keyspace = "__keyevent@0__:del"

  private func subscribed(_ rig: Rig, _ commands: String..., version: Int = 2) -> FakeClient {
    let client = rig.connect()
    for command in ["HELLO \(version)"] + commands { rig.send(client, command) }
    return client
  }

  private func isNotified(_ client: FakeClient) -> Bool {
    !client.isClosed && client.replies().contains { $0.contains("message __holdfast__:gap") }
  }

  @Test(arguments: [2, 3], ["SUBSCRIBE x", "PSUBSCRIBE x*", "SSUBSCRIBE x"])
  func subscribersAreClosedOrNotifiedAfterALostConnection(version: Int, command: String) {
    for isFailover in [false, true] {
      let master = FakeMaster()
      let rig = Rig.serving(master) { $0.closesSubscribers = true }
      let plain = subscribed(rig, command, version: version)
      let curious = subscribed(rig, command, "SUBSCRIBE __holdfast__:gap", version: version)
      if isFailover { rig.serve(FakeMaster(port: 6380, runID: "run-b")) } else { rig.cut(master) }
      rig.advance(200)
      #expect(!plain.isClosed && rig.worker.isRestless)
      rig.advance(Self.quiet)
      #expect(plain.isClosed && plain.replies() == [] && isNotified(curious))
      #expect(!rig.worker.isRestless)
      rig.expectNothingHeld()
    }
  }

  @Test(arguments: [2, 3]) func afterAGapTheNextMessageClosesTheConnection(version: Int) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.closesSubscribers = true }
    let client = subscribed(rig, "SUBSCRIBE x", version: version)
    rig.cut(master)
    rig.advance(200)
    #expect(rig.send(client, "SUBSCRIBE y", "PING").count == 2 && !client.isClosed)
    master.publish("x", "m")
    rig.pump()
    #expect(client.isClosed && client.replies() == [])
  }

  @Test func aClientThatHasUnsubscribedStaysConnected() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.closesSubscribers = true }
    let client = subscribed(rig, "SUBSCRIBE x")
    rig.cut(master)
    rig.advance(200)
    rig.send(client, "UNSUBSCRIBE")
    rig.advance(Self.quiet)
    #expect(rig.send(client, "GET a") == ["nil"])
  }

  @Test(arguments: [2, 3], [1, 200]) func passwordChangeClosesOnlyRESP2SubscribersWithManyChannels(
    version: Int, channelCount: Int
  ) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.closesSubscribers = true }
    let channels = (0..<channelCount).map { "channel\($0)" }.joined(separator: " ")
    let client = subscribed(rig, "SUBSCRIBE \(channels)", version: version)
    master.fault = { line, _ in
      line.hasPrefix("AUTH") ? .bytes(Array("+OK\r\n".utf8), isLast: false) : nil
    }
    rig.worker.credentialsChanged(
      Credentials(username: nil, password: "new"), nowMilliseconds: rig.now)
    rig.advance(2 * Self.quiet)
    #expect(client.isClosed == (version == 2 && channelCount > 1))
  }

  @Test(arguments: [false, true], [false, true])
  func anotherShardsFailureClosesOrNotifiesAffectedSubscribers(closes: Bool, isPlanned: Bool) {
    let cluster = FakeCluster { $0.closesSubscribers = closes }
    let rig = cluster.rig
    let plain = [subscribed(rig, "SUBSCRIBE x"), subscribed(rig, "PSUBSCRIBE x*")]
    let curious = subscribed(rig, "SUBSCRIBE x __holdfast__:gap")
    let (sharded, keyspace) = (
      subscribed(rig, "SSUBSCRIBE {b}"), subscribed(rig, "SUBSCRIBE \(Self.keyspace)")
    )
    if isPlanned { cluster.switchedOver = [2] } else { cluster.kill(2) }
    cluster.promote(2)
    cluster.publish()
    rig.advance(Self.quiet + 1000)
    #expect(plain.allSatisfy { $0.isClosed == (closes && !isPlanned) })
    #expect(isNotified(curious) == !isPlanned)
    #expect(!sharded.isClosed && keyspace.isClosed == closes)
    rig.expectNothingHeld()
  }

  @Test func aShardsFirstVerificationClosesNoSubscriber() {
    let cluster = FakeCluster(isPublished: false) { $0.closesSubscribers = true }
    cluster.unverified = [2]
    cluster.publish()
    let client = subscribed(cluster.rig, "SUBSCRIBE x")
    cluster.unverified = []
    cluster.publish()
    cluster.rig.advance(Self.quiet + 1000)
    #expect(!client.isClosed)
  }

  @Test(arguments: ["/1.celery.pidbox", "{celery}/0.celeryev/worker.*"])
  func aCeleryWorkerStaysConnected(pattern: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.closesSubscribers = true }
    let worker = subscribed(rig, "PSUBSCRIBE \(pattern)")
    let other = subscribed(rig, "PSUBSCRIBE \(pattern)", "SUBSCRIBE x")
    rig.cut(master)
    rig.advance(Self.quiet + 200)
    #expect(!worker.isClosed && other.isClosed)
  }

  @Test func slotMigrationClosesAShardChannelSubscriber() {
    let cluster = FakeCluster { $0.closesSubscribers = true }
    let client = subscribed(cluster.rig, "SSUBSCRIBE {a}")
    cluster.move(slotOf: "{a}", to: 0)
    for connection in cluster.masters[2].readyConnections
    where connection.otherChannels["S"]?.isEmpty == false {
      connection.outbox += Array("*3\r\n$12\r\nsunsubscribe\r\n$3\r\n{a}\r\n:0\r\n".utf8)
    }
    cluster.publish()
    cluster.rig.advance(Self.quiet + 400)
    #expect(client.isClosed && client.replies() == [])
  }

  @Test(arguments: [false, true]) func keyspaceSubscriberIsClosedIfAShardSubscribesLate(
    hasListener: Bool
  ) {
    let cluster = FakeCluster { $0.closesSubscribers = true }
    let client = subscribed(cluster.rig, hasListener ? "SUBSCRIBE __keyevent@0__:set" : "PING")
    cluster.rig.advance(Self.quiet)
    cluster.masters[2].isFrozen = true
    cluster.rig.send(client, "SUBSCRIBE \(Self.keyspace)")
    cluster.rig.advance(1_200)
    #expect(client.replies().count == 1 && !client.isClosed)
    cluster.masters[2].isFrozen = false
    cluster.rig.advance(Self.quiet)
    #expect(client.isClosed)
  }
}
