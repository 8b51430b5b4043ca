// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

/// A host that is cut off together with the master stops acknowledging writes. Durability is off,
/// because it would hold the same replies. A control daemon without a write lease loses its write.
@Suite(.faultTest) struct WriteLeaseFaultTests {
  private static let arguments = setting(
    "failover.waitMilliseconds=60000", "sessions.idStorage=plain")

  @Test func sentinel() async throws {
    let options = TopologyOptions {
      $0.relayed = true
      $0.downAfterMilliseconds = 2000
      $0.failoverTimeoutMilliseconds = 4000
    }
    try await withLab(options, setup: .withoutDurability, arguments: Self.arguments) {
      lab, daemon in
      try await lab.shortenSentinelTimers()
      let master = lab.initialMaster
      let replicas = Set(lab.nodes.filter { $0 !== master }.compactMap(\.source))
      try await expectWritesToContinue(daemon, key: "a") { master.relay?.cutSources = replicas }
      try await expectWritesToContinue(daemon, key: "a") { lab.cutClients(from: lab.sentinels) }
      lab.heal()
      try await withDaemon(await Daemon.start(for: lab, setup: .optedOut)) { control in
        try await expectNoAcknowledgement(
          daemon, control: control, prefix: "", session: "session-during-a-partition"
        ) {
          lab.partition([master, lab.sentinels[0]], clients: .side)
        } heal: {
          try await eventually("a promotion on the other side") {
            try await lab.master(by: lab.sentinels[1]) !== master
          }
          lab.heal()
        }
      }
    }
  }

  @Test func cluster() async throws {
    let options = RedisCluster.Options { ($0.isRelayed, $0.nodeTimeoutMilliseconds) = (true, 3000) }
    try await ClusterRig.with(options, setup: .withoutDurability, arguments: Self.arguments) {
      rig in
      let (shard, other) = (rig.shards[0], rig.shards[1])
      try await expectWritesToContinue(rig.daemon, key: other.key("a")) {
        try other.replica.freeze()
      }
      try other.replica.thaw()
      let session = try shard.name("session-during-a-partition")
      try await rig.withAnotherDaemon(setup: .optedOut) { control in
        try await expectNoAcknowledgement(
          rig.daemon, control: control.daemon, prefix: shard.key(""), session: session
        ) {
          try rig.cluster.partition([shard.master])
          for node in rig.cluster.nodes where node !== shard.master {
            node.relay?.cutSources.insert(Topology.clientSource)
          }
        } heal: {
          try await rig.cluster.waitForPromotion(in: shard)
          try rig.cluster.partition([])
        }
      }
    }
  }

  /// Writes are acknowledged after the write lease from before the fault has ended.
  private func expectWritesToContinue(_ daemon: Daemon, key: String, fault: () throws -> Void)
    async throws
  {
    let app = ClusterApp(client: try await daemon.connect(), check: #function)
    try await app.expect("SET \(key) before", .okay)
    try fault()
    try await Task.sleep(for: .milliseconds(450))
    try await app.expect("SET \(key) after", .okay)
  }

  /// - Parameter heal: Waits for the master's replacement, and ends the partition.
  private func expectNoAcknowledgement(
    _ daemon: Daemon, control: Daemon, prefix: String, session: String, cut: () throws -> Void,
    heal: () async throws -> Void
  ) async throws {
    let writes = [
      ["SET \(prefix)set 1"], ["INCR \(prefix)counter"],
      ["EVAL return(redis.call('INCR',KEYS[1])) 1 \(prefix)script"],
      ["MULTI", "INCR \(prefix)transaction", "EXEC"], ["BLPOP \(prefix)queue 0"],
      ["SESSION.SET \(session) changed"], ["SESSION.LOCK \(session) TTL 60000"],
    ]
    var apps: [ClusterApp] = []
    for write in writes {
      apps.append(ClusterApp(client: try await daemon.connect(), check: write[0]))
    }
    let unprotected = ClusterApp(client: try await control.connect(), check: "control")
    try await unprotected.expect("GET \(prefix)control", .null)
    try await apps[0].createSession(session, user: session)
    try await apps[0].expect("RPUSH \(prefix)queue job", .integer(1))
    try await apps[0].ask("WAIT 1 60000")
    try cut()
    // The write lease ends by the clock, so no event could be awaited.
    try await Task.sleep(for: .milliseconds(450))
    try await unprotected.expect("SET \(prefix)control 1", .okay)
    for (app, write) in zip(apps, writes) {
      _ = try await app.pipeline(Array(write.dropLast()))
      try await app.send(Array(write.suffix(1)))
    }
    for app in apps {
      let reply = try? await app.client.receive(timeoutMilliseconds: 100)
      try #require(reply == nil, "\(app.check) was answered without a write lease")
    }
    try await daemon.waitForLog("no write lease")
    try await eventually("the missing write lease in the status") {
      try await daemon.troubles().contains("no write lease")
    }
    try await heal()
    #expect(try await apps[0].receive("SET") == .okay)
    try await apps[0].expect("GET \(prefix)set", .text("1"))
    try await apps[0].expect("GET \(prefix)control", .null)
    for app in apps[1...3] { #expect(try await app.receive("a write").errorWord == "UNCERTAIN") }
    #expect(try await apps[4].receive("BLPOP") == .bulks("\(prefix)queue", "job"))
  }
}
