// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// The certificate names only `localhost`, so every connection to an IP address would fail.
@Suite("A cluster with TLS, ACLs and host names", .faultTest)
struct ClusterTLSTests {
  @Test("Redirects, locks in a migrating slot and fast failover work")
  func redirectsAndFailover() async throws {
    try await withDirectory { folder in
      let certificates = try await Certificates(in: folder)
      let path = certificates.folder
      var options = RedisCluster.Options.slowToFailOver
      options.tls = TLSFiles(
        authority: "\(path)/ca.pem", certificate: "\(path)/localhost.pem",
        key: "\(path)/localhost.key")
      options.hostname = "localhost"
      options.password = "lab-secret"
      options.extraConfiguration = try [ClusterExampleTests.userDirective()]
      let passwordFile = try folder.write("password", "CHANGE-ME\n")
      let arguments = setting(
        "redis.tls.enabled=true", "redis.tls.caFile=\(path)/ca.pem", "redis.username=holdfast",
        "redis.passwordFile=\(passwordFile)", "sessions.idStorage=plain")
      try await ClusterRig.with(options, arguments: arguments) { rig in
        await rig.run(Self.redirectsAreFollowed, Self.lockOutlastsTryAgain, Self.crashIsHidden)
      }
    }
  }

  private static func redirectsAreFollowed(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let (source, target) = (rig.shards[1], rig.shards[2].master)
    let key = try source.key("redirected")
    let slot = try source.slot()
    let migration = try await rig.cluster.openSlots([slot], to: target)
    let redirect = RESPValue.error("ASK \(slot) localhost:\(target.serverPort)")
    try await eventually("a redirect with the host name") {
      try await source.master.query(["GET", key]) == redirect
    }
    try await app.expect("INCR \(key)", .integer(1))
    try await migration.finish()
    try await app.expect("INCR \(key)", .integer(2))
    #expect(try await target.query(["GET", key]) == .text("2"))
  }

  /// The lock script names the session, which exists, and its lock, which does not yet.
  private static func lockOutlastsTryAgain(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let source = rig.shards[1]
    let id = try source.name("session-to-be-locked")
    try await app.createSession(id, user: "ann")
    let slot = HashSlot(key: id.utf8)
    let migration = try await rig.cluster.openSlots([slot], to: rig.shards[2].master)
    let before = try await source.master.info("errorstats")["errorstat_TRYAGAIN"]
    try await app.send("SESSION.LOCK \(id) TTL 60000")
    try await eventually("TRYAGAIN for the lock script") {
      try await source.master.info("errorstats")["errorstat_TRYAGAIN"] != before
    }
    try await migration.finish()
    let granted = try await app.receive("SESSION.LOCK")
    let token = try #require(granted.elements?.first?.text, "\(granted)")
    try await app.expect("SESSION.UNLOCK \(id) \(token)", .integer(1))
  }

  private static func crashIsHidden(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let keys = try rig.shards.map { try $0.key("k", slot: 1) }
    try await rig.cluster.waitUntilConverged()
    for key in keys { try await app.expect("SET \(key) v", .okay) }
    try await app.expect("WAIT 1 10000", .integer(1))
    await rig.shards[0].master.kill()
    for key in keys { try await app.expect("GET \(key)", .text("v")) }
    let replica = try rig.shards[0].replica
    try await rig.daemon.waitForLog("master is localhost:\(replica.port)")
    #expect(!rig.daemon.log.contains("NOPERM"))
  }
}
