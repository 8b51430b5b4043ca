// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Cluster operations that overlap with failovers or with each other", .faultTest)
struct ClusterOverlapTests {
  enum Restart { case never, beforeRepair, duringRepair }

  @Test(
    "Logouts in a half-open slot take effect after its repair",
    arguments: [Restart.never, .beforeRepair, .duringRepair])
  func halfOpenSlot(restart: Restart) async throws {
    let arguments = setting("sessions.idStorage=plain", "sessions.confirmationMilliseconds=300")
    let environment = ["STATE_DIRECTORY": try TestDirectory().path]
    try await ClusterRig.with(
      .slowToFailOver, setup: .withoutFastFailover, arguments: arguments, environment: environment
    ) { rig in
      let (app, source, target) = (try await rig.connect(), rig.shards[0], rig.shards[2].master)
      // Ann's session, Bob's attached key and Eve's index and epoch are hidden.
      let (ann, bob) = (try rig.shards[1].name("ann"), try rig.shards[1].name("bob"))
      let (eve, cookie) = (try source.name("eve"), try source.name("cookie"))
      let annsID = try source.name("the-hidden-session-of-ann")
      let evesID = try rig.shards[1].name("the-visible-session-of-eve")
      try await app.createSession(annsID, user: ann)
      try await app.createSession(evesID, user: eve)
      try await app.expect("SET \(cookie) data EX 600", .okay)
      try await app.expect("SESSION.ATTACH \(bob) \(cookie)", .okay)
      let row = try await app.elements("SESSION.LIST \(ann)").last?.elements?.first
      let handle = try #require(row?.elements?.first?.text)

      let slots = Set([annsID, cookie, eve].map { HashSlot(key: $0.utf8) }).sorted()
      let migration = try await rig.cluster.openSlots(slots, to: target)
      for slot in slots {
        let keys = try await source.master.query(["CLUSTER", "GETKEYSINSLOT", "\(slot)", "100"])
        try await migration.move(keys: keys.elements?.compactMap(\.text) ?? [])
      }
      try await rig.cluster.waitUntilConverged()
      await source.master.kill()
      try await rig.cluster.failOver(to: source.replica, force: true)
      let owner = try await source.replica.query(["CLUSTER", "MYID"]).text ?? ""
      // Valkey's replicas inherit the open slots.
      for slot in slots {
        try await source.replica.query(["CLUSTER", "SETSLOT", "\(slot)", "STABLE"])
      }
      try await Self.awaitHalfOpenSlot(app)

      for logout in ["KILL \(ann) \(handle)", "LOGOUTALL \(bob)", "LOGOUTALL \(eve)"] {
        #expect(try await app.elements("SESSION.\(logout)").last?.text == "pending", "\(logout)")
      }
      if restart != .never { await rig.daemon.kill() }
      if restart == .beforeRepair {
        // Only the target reveals the half-open slots, so the saved logouts run without knowing.
        target.freeze()
        defer { target.thaw() }
        try await source.replica.query(["CONFIG", "RESETSTAT"])
        try await rig.daemon.restart(isGraceful: false)
        try await eventually("an attempt of the saved logouts") {
          try await source.replica.info("commandstats")["cmdstat_wait"] != nil
        }
      }
      try await rig.cluster.waitUntilRolesAreStable()
      // A node that is importing a slot does not learn of its owner's failover.
      for slot in slots {
        try await target.query(["CLUSTER", "SETSLOT", "\(slot)", "NODE", owner])
      }
      try await rig.cluster.openSlots(slots, to: target).finish(isReplacing: true)
      if restart == .duringRepair { try await rig.daemon.restart(isGraceful: false) }
      try await rig.withAnotherDaemon(arguments: arguments) { other in
        let app = try await other.connect()
        for read in ["SESSION.GET \(annsID)", "GET \(cookie)", "SESSION.GET \(evesID)"] {
          try await eventually("the revocation behind \(read)", every: 200) {
            try await app.ask(read) == .null
          }
        }
      }
    }
  }

  @Test("A slot is found after both migrating masters have failed over", arguments: [false, true])
  func halfOpenSlotOfTwoFailovers(startsAfterward: Bool) async throws {
    let arguments = setting("sessions.idStorage=plain", "sessions.confirmationMilliseconds=300")
    try await ClusterRig.with(.slowToFailOver, arguments: arguments) { rig in
      let (source, target) = (rig.shards[0], rig.shards[2])
      let (user, id) = (try rig.shards[1].name("ann"), try source.name("the-hidden-session-of-ann"))
      let app = try await rig.connect()
      try await app.createSession(id, user: user)
      let row = try await app.elements("SESSION.LIST \(user)").last?.elements?.first
      let handle = try #require(row?.elements?.first?.text)
      if startsAfterward { await rig.daemon.kill() }

      let slot = HashSlot(key: id.utf8)
      let migration = try await rig.cluster.openSlots([slot], to: target.master)
      let keys = try await source.master.query(["CLUSTER", "GETKEYSINSLOT", "\(slot)", "100"])
      try await migration.move(keys: keys.elements?.compactMap(\.text) ?? [])
      try await rig.cluster.waitUntilConverged()
      for shard in [target, source] {
        try await rig.cluster.failOver(to: shard.replica)
        // Valkey's replicas inherit the open slots.
        try await shard.replica.query(["CLUSTER", "SETSLOT", "\(slot)", "STABLE"])
        try await rig.cluster.waitUntilRolesAreStable()
      }

      if startsAfterward { try await rig.daemon.restart(isGraceful: false) }
      let late = try await rig.connect()
      try await Self.awaitHalfOpenSlot(late)
      #expect(try await late.elements("SESSION.KILL \(user) \(handle)").last?.text == "pending")
      try await rig.cluster.openSlots([slot], to: target.replica).finish(isReplacing: true)
      try await rig.withAnotherDaemon(arguments: arguments) { other in
        let app = try await other.connect()
        try await eventually("the repeated revocation", every: 200) {
          try await app.ask("SESSION.GET \(id)") == .null
        }
      }
    }
  }

  private static func awaitHalfOpenSlot(_ app: ClusterApp) async throws {
    try await eventually("the daemon's report of the half-open slots", every: 100) {
      var bytes: [UInt8] = []
      bytes.write(try await app.ask("HOLDFAST.STATUS"), .two)
      return bytes.contains(Array("importing master".utf8))
    }
  }

  @Test("A switchover confirms the writes that were waiting for replicas")
  func switchoverWithReplicatedWrites() async throws {
    let arguments = setting("durability.mode=replicated", "durability.timeoutMilliseconds=10000")
    try await ClusterRig.with(.slowToFailOver, arguments: arguments) { rig in
      for (index, shard) in rig.shards.enumerated() {
        let uncertain = try await rig.underLoad("switchover\(index)", slot: shard.slot()) { _ in
          try await rig.cluster.failOver(to: shard.replica)
        }
        expectInTime(uncertain == 0, "\(uncertain) writes were UNCERTAIN")
      }
    }
  }

  @Test("A new master without replicas does not block commands for all masters")
  func masterWithoutSlots() async throws {
    var options = RedisCluster.Options.slowToFailOver
    options.extraConfiguration = ["min-replicas-to-write 1"]
    try await RedisCluster.with(options) { cluster in
      let added = try await cluster.addMaster()
      let daemon = try await Daemon.start(
        for: cluster, arguments: setting("commands.allow=FLUSHALL"))
      try await withDaemon(daemon) { daemon in
        let app = ClusterApp(client: try await daemon.connect(), check: #function)
        try await eventually("FLUSHALL reaching the new master", every: 100) {
          try await app.expect("FLUSHALL", .okay)
          return try await added.info("errorstats")["errorstat_NOREPLICAS"] != nil
        }
      }
    }
  }
}
