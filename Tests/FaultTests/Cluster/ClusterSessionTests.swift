// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

extension ClusterApp {
  /// Creates a session whose data is its id. With `sessions.idStorage: plain`, the session is in
  /// the id's hash slot.
  func createSession(_ id: String, user: String) async throws {
    let reply = try await elements("SESSION.CREATE \(id) ID \(id) USER \(user)")
    #expect(reply.first?.text == id, "\(check)")
  }

  fileprivate func expectSession(
    _ id: String, data: String, sourceLocation: SourceLocation = #_sourceLocation
  ) async throws {
    let reply = try await ask("SESSION.GET \(id)")
    #expect(
      reply.elements?.first?.text == data, "\(check): \(id): \(reply)",
      sourceLocation: sourceLocation)
  }

  fileprivate func sessionCount(of user: String) async throws -> Int? {
    try await elements("SESSION.LIST \(user)").last?.elements?.count
  }

  fileprivate func lock(_ id: String) async throws -> String {
    try #require(try await elements("SESSION.LOCK \(id) TTL 60000").first?.text)
  }
}

@Suite("Session commands and locks on a cluster", .faultTest)
struct ClusterSessionTests {
  private static let patientLogouts = setting("sessions.confirmationMilliseconds=10000")
  private static let plainIDs = patientLogouts + setting("sessions.idStorage=plain")

  @Test("The session commands work across shards")
  func commands() async throws {
    try await ClusterRig.with(arguments: Self.patientLogouts) { rig in
      await rig.run(
        Self.userHasSessionsOnAllShards, Self.locksExclude, Self.allUsersAreLoggedOut,
        Self.logoutIsPendingWhileASlotIsOpen)
    }
  }

  @Test("Sessions, locks and logouts survive an outage, a crash and a resharding")
  func faults() async throws {
    try await ClusterRig.with(.slowToFailOverWithTwoReplicas, arguments: Self.plainIDs) { rig in
      await rig.run(
        Self.outageAffectsOnlyItsOwnSessions, Self.destroyInAnOpenSlotLeavesATombstone,
        Self.evictionInAnOpenSlotSucceeds, Self.stateSurvivesAResharding, Self.stateSurvivesACrash,
        Self.userHasSessionsOnAllShards, Self.allUsersAreLoggedOut)
    }
  }

  private static func userHasSessionsOnAllShards(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    var ids = (0..<24).map { "session-of-ann-number-\($0)" }
    for id in ids { try await app.createSession(id, user: "ann") }
    try await app.createSession("the-only-session-of-bob", user: "bob")
    for shard in try await rig.cluster.shards() {
      let stored = try await shard.master.query(["KEYS", "session:*"]).elements ?? []
      #expect(!stored.isEmpty, "\(shard.master) has no session")
    }
    for (index, id) in ids.enumerated() {
      try await app.expectSession(id, data: id)
      try await app.expect("SESSION.SET \(id) cart\(index) VERSION 1", .integer(2))
      try await app.expect("SESSION.SET \(id) stale VERSION 1", error: "CONFLICT")
      ids[index] = "regenerated-for-ann-\(index)"
      let reply = try await app.elements("SESSION.REGENERATE \(id) ID \(ids[index]) GRACE 0")
      #expect(reply.first?.text == ids[index])
      try await app.expect("SESSION.GET \(id)", .null)
      try await app.expectSession(ids[index], data: "cart\(index)")
    }
    #expect(try await app.sessionCount(of: "ann") == ids.count)

    let logout = try await app.elements("SESSION.LOGOUTALL ann EXCEPT \(ids[0])")
    #expect(logout.first == .count(ids.count - 1) && logout.last?.text == "confirmed", "\(logout)")
    for id in ids.dropFirst() { try await app.expect("SESSION.GET \(id)", .null) }
    try await app.expectSession(ids[0], data: "cart0")
    #expect(try await app.sessionCount(of: "ann") == 1)
    try await app.expectSession("the-only-session-of-bob", data: "the-only-session-of-bob")
  }

  private static func locksExclude(_ rig: ClusterRig) async throws {
    let (holder, rival) = try await (rig.connect(), rig.connect())
    for id in (0..<12).map({ "session-with-a-lock-\($0)" }) {
      try await holder.createSession(id, user: "locker")
      let token = try await holder.lock(id)
      try await rival.expect("SESSION.LOCK \(id)", error: "LOCKBUSY")
      try await rival.send("SESSION.LOCK \(id) WAIT 10000")
      try await holder.expect("SESSION.SET \(id) locked TOKEN \(token)", .integer(2))
      try await holder.expect("SESSION.UNLOCK \(id) \(token)", .integer(1))
      let granted = try await rival.receive("SESSION.LOCK WAIT")
      let next = try #require(granted.elements?.first?.text, "\(granted)")
      try await holder.expect("SESSION.SET \(id) late TOKEN \(token)", error: "LOCKLOST")
      try await rival.expect("SESSION.UNLOCK \(id) \(next)", .integer(1))
    }
  }

  private static func allUsersAreLoggedOut(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let ids = (0..<24).map { "session-of-any-user-\($0)" }
    for (index, id) in ids.enumerated() { try await app.createSession(id, user: "user\(index)") }
    #expect(try await app.elements("SESSION.LOGOUTALL *").last?.text == "confirmed")
    // A daemon that never saw the logout must find it in Redis.
    try await rig.withAnotherDaemon(arguments: rig.arguments) { other in
      let app = try await other.connect()
      for id in ids { try await app.expect("SESSION.GET \(id)", .null) }
      try await app.createSession("session-after-the-logout", user: "user0")
    }
    try await app.expectSession("session-after-the-logout", data: "session-after-the-logout")
  }

  /// It leaves the slot open, so it must be the last check.
  private static func logoutIsPendingWhileASlotIsOpen(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let id = "session-during-a-migration"
    try await app.createSession(id, user: "ann")
    let slot = try rig.shards[0].slot(1)
    _ = try await rig.cluster.openSlots([slot], to: rig.shards[1].master)
    #expect(try await app.elements("SESSION.LOGOUTALL *").last?.text == "pending")
    try await app.expect("SESSION.GET \(id)", .null)
  }

  /// Each shard takes a turn, so the global keys are unreachable in one of the rounds.
  private static func outageAffectsOnlyItsOwnSessions(_ rig: ClusterRig) async throws {
    for (index, down) in rig.shards.enumerated() {
      let app = try await rig.connect()
      let id = try rig.shards[(index + 1) % 3].name("session-before-outage-\(index)")
      let user = try rig.shards[(index + 2) % 3].name("bystander")
      try await app.createSession(id, user: user)
      down.master.freeze()
      defer { down.master.thaw() }
      try await app.expectSession(id, data: id)
      let token = try await app.lock(id)
      try await app.expect("SESSION.SET \(id) changed TOKEN \(token)", .integer(2))
      try await app.expect("SESSION.UNLOCK \(id) \(token)", .integer(1))
      let login = try rig.shards[(index + 1) % 3].name("session-during-outage-\(index)")
      try await app.createSession(login, user: user)
    }
  }

  /// A script that deletes its key loses access to it, and then cannot write the tombstone.
  private static func destroyInAnOpenSlotLeavesATombstone(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    for isMoved in [false, true] {
      let id = try rig.shards[0].name("session-in-open-slot-\(isMoved)")
      try await app.createSession(id, user: "leaver")
      let slot = HashSlot(key: id.utf8)
      let migration = try await rig.cluster.openSlots([slot], to: rig.shards[1].master)
      if isMoved { try await migration.move(keys: ["session:{\(id)}"]) }
      try await app.send("SESSION.DESTROY \(id)")
      // The command may wait for the migration to end.
      var reply = try await app.earlyReply()
      try await migration.finish()
      if reply == nil { reply = try await app.receive("SESSION.DESTROY") }
      #expect(reply?.elements?.first == .integer(1), "moved: \(isMoved), \(reply as Any)")
      try await app.expect("SESSION.GET \(id)", .null)
      try await app.expect("SESSION.SET \(id) revived", error: "NOSESSION")
      try await app.expect("SESSION.CREATE revived ID \(id)", error: "IDTAKEN")
    }
    try await rig.cluster.waitUntilConverged()
  }

  /// The third login empties the set of eviction marks before it adds its own.
  private static func evictionInAnOpenSlotSucceeds(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let user = try rig.shards[0].name("user-with-one-device")
    let login = "SESSION.CREATE data USER \(user) LIMIT 1 EVICT"
    for _ in 0..<2 { _ = try await app.elements(login) }
    let slot = HashSlot(key: user.utf8)
    let migration = try await rig.cluster.openSlots([slot], to: rig.shards[1].master)
    try await app.send(login)
    var reply = try await app.earlyReply()
    try await migration.finish()
    if reply == nil { reply = try await app.receive(login) }
    #expect(reply?.elements != nil, "\(reply as Any)")
    #expect(try await app.sessionCount(of: user) == 1)
    try await rig.cluster.waitUntilConverged()
  }

  private static func stateSurvivesAResharding(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let state = try await StoredState(app, on: rig.shards[1], name: "resharding")
    let migration = try await rig.cluster.openSlots(state.slots, to: rig.shards[0].master)
    try await migration.move(keys: ["session:{\(state.locked)}"])
    let finishing = Task { try await migration.finish() }
    try await state.verify(app)
    try await finishing.value
    try await rig.cluster.waitUntilConverged()
    try await state.verifyLogout(app)
  }

  private static func stateSurvivesACrash(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let shard = rig.shards[2]
    let state = try await StoredState(app, on: shard, name: "crash")
    try await rig.cluster.waitUntilConverged()
    await shard.master.kill()
    try await state.verify(app)
    try await shard.master.restart()
    try await rig.cluster.waitUntilConverged()
    try await state.verifyLogout(app)
  }
}

/// A locked session, a destroyed one and a logged-out user, with all their keys on one shard.
private struct StoredState {
  let locked: String
  private let destroyed: String
  private let loggedOut: String
  private let user: String
  private let formerUser: String
  private let token: String

  init(_ app: ClusterApp, on shard: RedisCluster.Shard, name: String) async throws {
    locked = try shard.name("locked-session-\(name)")
    destroyed = try shard.name("destroyed-session-\(name)")
    loggedOut = try shard.name("logged-out-session-\(name)")
    user = try shard.name("user-\(name)")
    formerUser = try shard.name("former-user-\(name)")
    try await app.createSession(locked, user: user)
    try await app.createSession(destroyed, user: user)
    try await app.createSession(loggedOut, user: formerUser)
    token = try await app.lock(locked)
    #expect(try await app.elements("SESSION.DESTROY \(destroyed)").last?.text == "confirmed")
    #expect(try await app.elements("SESSION.LOGOUTALL \(formerUser)").last?.text == "confirmed")
  }

  var slots: [HashSlot] {
    Set([locked, destroyed, loggedOut, user, formerUser].map { HashSlot(key: $0.utf8) }).sorted()
  }

  func verify(_ app: ClusterApp) async throws {
    try await app.expectSession(locked, data: locked)
    try await app.expect("SESSION.GET \(destroyed)", .null)
    try await app.expect("SESSION.GET \(loggedOut)", .null)
    try await app.expect("SESSION.SET \(locked) changed TOKEN \(token)", .integer(2))
    #expect(try await app.sessionCount(of: user) == 1)
  }

  /// Releases the lock, which must still be held, and logs the remaining session out.
  func verifyLogout(_ app: ClusterApp) async throws {
    try await app.expectSession(locked, data: "changed")
    try await app.expect("SESSION.LOCK \(locked)", error: "LOCKBUSY")
    try await app.expect("SESSION.UNLOCK \(locked) \(token)", .integer(1))
    #expect(try await app.elements("SESSION.LOGOUTALL \(user)").first == .integer(1))
    try await app.expect("SESSION.GET \(locked)", .null)
  }
}
