// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

/// Applies one fault and one check to a daemon with a feature and to a daemon without it. If the
/// second one passed too, the check would prove nothing.
@Suite("A guarantee holds with its feature, and fails without it", .faultTest)
struct ControlTests {
  // MARK: Durability

  @Test func durabilityWithSentinel() async throws {
    // The replicas lack data, which rules out a fast failover.
    let options = TopologyOptions {
      ($0.downAfterMilliseconds, $0.failoverTimeoutMilliseconds) = (2500, 2000)
    }
    try await withLab(options) { lab, daemon in
      try await withDaemon(await Daemon.start(for: lab, setup: .withoutDurability)) { control in
        try await Self.crashAheadOfReplicas(lab.nodes, daemon, control: control, prefix: "") {
          try await lab.masterAgreed(with: daemon)
        }
      }
    }
  }

  @Test func durabilityOnACluster() async throws {
    try await ClusterRig.with { rig in
      try await rig.withAnotherDaemon(setup: .withoutDurability) { control in
        let shard = rig.shards[0]
        try await Self.crashAheadOfReplicas(
          [shard.master] + shard.replicas, rig.daemon, control: control.daemon,
          prefix: shard.key("")
        ) { try await rig.cluster.waitForPromotion(in: shard) }
      }
    }
  }

  /// - Parameter nodes: The master, then its replicas.
  private static func crashAheadOfReplicas(
    _ nodes: [Node], _ daemon: Daemon, control: Daemon, prefix: String,
    newMaster: () async throws -> Node
  ) async throws {
    var unprotected: JobQueue?
    let protected = try await JobQueue.run(on: daemon, key: "\(prefix)protected") { _ in
      unprotected = try await JobQueue.run(on: control, key: "\(prefix)unprotected") { queue in
        for replica in nodes.dropFirst() { replica.freeze() }
        try await nodes[0].fillReplicationSockets(key: "\(prefix)filling")
        try await queue.waitForProgress()
        await nodes[0].kill()
        for replica in nodes.dropFirst() { replica.thaw() }
      }
    }
    let master = try await newMaster()
    try await protected.verify(on: master, failovers: 1)
    #expect(try await #require(unprotected).lostJobs(on: master).count > 0)
  }

  // MARK: Exactly-once writes

  private static func withRelay(
    isExactlyOnce: Bool, _ body: @Sendable (Topology, Daemon, Relay) async throws -> Void
  ) async throws {
    try await withLab(
      .slowToFailOver { $0.relayed = true },
      arguments: setting("durability.exactlyOnce=\(isExactlyOnce)")
    ) { lab, daemon in
      let guarantees = try Guarantees(of: daemon)
      #expect(guarantees.isInSync && guarantees.isExactlyOnce == isExactlyOnce)
      try await body(lab, daemon, #require(lab.initialMaster.relay))
    }
  }

  @Test(arguments: [true, false]) func exactlyOnceResendsALostWrite(isOn: Bool) async throws {
    try await Self.withRelay(isExactlyOnce: isOn) { lab, daemon, relay in
      let keys = ["load:count:0", "load:list:0"]
      let history = try await Load.on(daemon, counters: 1) { load in
        load.demandExactlyOnce()
        for key in keys {
          relay.mode = .cutRequest(containing: key)
          try await eventually("a dropped write") { relay.mode == .pass }
          try await load.waitForProgress(50)
        }
      }
      if isOn { return try await history.verify(at: lab.initialMaster) }
      let issues = try await HarnessTests.issues { try await history.verify(at: lab.initialMaster) }
      let expected = keys.map { "\($0): UNCERTAIN for a write that took no effect" }
      #expect(issues.flatMap(\.comments).map(\.rawValue) == expected)
    }
  }

  @Test(arguments: [true, false]) func exactlyOnceKeepsAnotherHostsWrite(isOn: Bool) async throws {
    try await Self.withRelay(isExactlyOnce: isOn) { lab, daemon, relay in
      try await withDaemon(await Daemon.start(for: lab)) { other in
        let (key, master, isCut) = (SharedKey("contended"), lab.initialMaster, Flag())
        let (first, second) = try await (daemon.connect(), other.connect())
        for _ in 0..<10 {
          for client in [first, second] { try await key.send(.increment, on: client) }
        }
        relay.beforeCut = {
          daemon.freeze()
          isCut.set()
        }
        relay.mode = .cutReply(containing: key.name)
        let write = Task { try await key.send(.set(1000), on: first) }
        try await eventually("a lost reply") { isCut.isSet }
        try await eventually("the write") {
          try await master.query(["GET", key.name]).text == "1000"
        }
        try await key.send(.increment, on: second)
        daemon.thaw()
        #expect(try await write.value == .okay)
        if isOn { return try await key.verify(on: master) }
        let issues = try await HarnessTests.issues { try await key.verify(on: master) }
        #expect(issues.flatMap(\.comments).contains { $0.rawValue.contains("not linearizable") })
      }
    }
  }

  // MARK: Fast failover

  /// Several times as long as a fast failover takes.
  private static let shortWait = setting("failover.waitMilliseconds=3000")

  @Test(arguments: [true, false]) func fastFailoverWithSentinel(isOn: Bool) async throws {
    try await withLab(
      .slowToFailOver(), setup: isOn ? .recommended : .withoutFastFailover,
      arguments: isOn ? [] : Self.shortWait
    ) { lab, daemon in
      try await Self.writeAcrossCrash(of: lab.initialMaster, daemon, key: "k", succeeds: isOn)
    }
  }

  @Test func fastFailoverOnACluster() async throws {
    try await ClusterRig.with(
      .slowToFailOverWithTwoReplicas, setup: .withoutFastFailover, arguments: Self.shortWait
    ) { control in
      let (first, second) = (control.shards[0], control.shards[1])
      try await control.withAnotherDaemon(setup: .recommended) { rig in
        try await Self.writeAcrossCrash(
          of: first.master, rig.daemon, key: first.key("k"), succeeds: true)
      }
      try await Self.writeAcrossCrash(
        of: second.master, control.daemon, key: second.key("k"), succeeds: false)
    }
  }

  private static func writeAcrossCrash(
    of master: Node, _ daemon: Daemon, key: String, succeeds: Bool
  ) async throws {
    let client = try await daemon.connect()
    try await eventually("a write") { try await client.command("SET", key, "before") == .okay }
    await master.killWithEqualReplicas()
    let reply = try await client.command("SET", key, "after")
    if succeeds {
      expectInTime(reply == .okay, "the write got \(reply)")
    } else {
      #expect(["NOMASTER", "UNCERTAIN"].contains(reply.errorWord), "\(reply)")
    }
  }

  // MARK: Switchover

  /// No setting turns off the pause of writes, but a daemon with a fixed address cannot see the
  /// switchover. Durability is off because it would prevent the loss by itself.
  @Test func losslessSwitchover() async throws {
    try await withLab(.slowToFailOver(), setup: .withoutDurability) { lab, daemon in
      let old = lab.initialMaster
      try await withDaemon(await Daemon.start(arguments: ["--redis", "\(old.endpoint)"])) { fixed in
        var unprotected: JobQueue?
        let protected = try await JobQueue.run(on: daemon, key: "protected") { _ in
          unprotected = try await JobQueue.run(on: fixed, key: "unprotected") { _ in
            try await lab.commandFailover()
            try await daemon.waitUntilServing(insteadOf: old)
          }
        }
        let master = try await lab.masterAgreed(with: daemon)
        try await protected.verify(on: master, failovers: 1)
        #expect(try await #require(unprotected).lostJobs(on: master).count > 0)
      }
    }
  }
}
