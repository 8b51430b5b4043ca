// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Revocations take priority and change only Holdfast's data", .faultTest)
struct RevocationTests {
  @Test("LOGOUTALL * does not wait for other scans")
  func logoutOvertakesScans() async throws {
    try await withFixed(arguments: setting("failover.waitMilliseconds=5000")) { lab, daemon in
      let rig = try await RevocationRig(lab, daemon)
      let session = try await rig.create()
      _ = try await rig.redis.command(["MSET"] + (0..<2000).flatMap { ["filler:\($0)", "x"] })
      var scanners: [LabClient] = []
      for _ in 0..<4 {
        let scanner = try await daemon.connect()
        try await scanner.send(["SESSION.SWEEP", "DRYRUN", "RATE", "1"])
        scanners.append(scanner)
      }
      try await eventually("the scans have started") {
        let line = try await lab.initialMaster.info("commandstats")["cmdstat_scan"] ?? ""
        return Int(line.dropFirst("calls=".count).prefix { $0.isNumber }) ?? 0 >= 4
      }
      #expect(try await rig.revoke("SESSION.LOGOUTALL *") == "confirmed")
      #expect(try await !rig.isLive(session.id))
      for scanner in scanners { scanner.close() }
    }
  }

  @Test("Logouts are repeated if Redis returns with older data")
  func logoutsSurviveDataLoss() async throws {
    try await withFixed { lab, daemon in
      let rig = try await RevocationRig(lab, daemon)
      let revoked = [
        try await rig.create(), try await rig.create("USER ann"), try await rig.create("USER bob"),
      ]
      #expect(try await rig.revoke("SESSION.LOGOUTALL eve") == "confirmed")
      let kept = try await rig.create("USER eve")
      try await rig.redis.command("SAVE")
      for command in ["DESTROY \(revoked[0].id)", "LOGOUTALL ann", "KILL bob \(revoked[2].handle)"]
      {
        #expect(try await rig.revoke("SESSION.\(command)") == "confirmed")
      }
      await lab.initialMaster.kill()
      try await lab.initialMaster.restart()
      try await daemon.waitForLog("Redis restarted")
      for session in revoked { #expect(try await !rig.isLive(session.id)) }
      #expect(try await rig.isLive(kept.id))
    }
  }

  @Test(
    "Regenerations, evictions and deletions of attached keys are repeated without other damage",
    arguments: [true, false])
  func implicitLogoutsSurviveDataLoss(isLost: Bool) async throws {
    try await withFixed { lab, daemon in
      let rig = try await RevocationRig(lab, daemon)
      let (regenerated, evicted) = (try await rig.create(), try await rig.create("USER ann"))
      try await rig.attach("php:1", to: "bob")
      try await rig.attach("php:2", to: "cay")
      try await rig.direct("SAVE")
      let successor = try await rig.ask("SESSION.REGENERATE \(regenerated.id) GRACE 0")
      let login = try await rig.create("USER ann LIMIT 1 EVICT")
      #expect(try await rig.revoke("SESSION.LOGOUTALL bob") == "confirmed")
      // Attachments are timed in milliseconds.
      try await Task.sleep(for: .milliseconds(2))
      try await rig.attach("php:1", to: "bob")
      if !isLost { try await rig.direct("SAVE") }
      // The last logout is always lost, so its effect marks the end of the repetitions.
      #expect(try await rig.revoke("SESSION.LOGOUTALL cay") == "confirmed")
      await lab.initialMaster.kill()
      try await lab.initialMaster.restart()
      try await daemon.waitForLog("Redis restarted")
      for session in [regenerated, evicted] { #expect(try await !rig.isLive(session.id)) }
      let restarted = try await RevocationRig(lab, daemon)
      try await eventually("the repeated logouts") { try await !restarted.exists("php:2") }
      try await eventually("the attached key") { try await restarted.exists("php:1") == !isLost }
      for id in [try #require(successor.elements?.first?.text), login.id] {
        #expect(try await rig.isLive(id) == !isLost)
      }
    }
  }

  @Test("LOGOUTALL * is repeated only if Redis has lost it", arguments: [true, false])
  func globalLogoutSurvivesDataLoss(isLost: Bool) async throws {
    try await withFixed { lab, daemon in
      let rig = try await RevocationRig(lab, daemon)
      if !isLost { #expect(try await rig.revoke("SESSION.LOGOUTALL *") == "confirmed") }
      let session = try await rig.create("USER ann")
      try await rig.redis.command("SAVE")
      if isLost { #expect(try await rig.revoke("SESSION.LOGOUTALL *") == "confirmed") }
      try await lab.initialMaster.restart()
      try await daemon.waitForLog("Redis restarted")
      #expect(try await rig.isLive(session.id) == !isLost)
    }
  }

  @Test("Revocations are admitted when the in-flight limit is reached")
  func revocationsAreNotOverloaded() async throws {
    let limits = setting("limits.inFlightTotal=4", "limits.inFlightPerClient=4")
    try await withFixed(arguments: limits) { lab, daemon in
      let rig = try await RevocationRig(lab, daemon)
      let sessions = [try await rig.create(), try await rig.create("USER ann")]
      var blocked: [LabClient] = []
      for _ in 0..<4 {
        let client = try await daemon.connect()
        try await client.send(["BLPOP", "queue", "0"])
        blocked.append(client)
      }
      try await eventually("all four clients block") {
        try await lab.initialMaster.info("clients")["blocked_clients"] == "4"
      }
      #expect(try await rig.ask("GET key").errorWord == "OVERLOADED")
      #expect(try await rig.revoke("SESSION.DESTROY \(sessions[0].id)") == "confirmed")
      #expect(try await rig.revoke("SESSION.LOGOUTALL ann") == "confirmed")
      for client in blocked { client.close() }
    }
  }

  @Test("An application's keys with Holdfast's names are not changed")
  func foreignKeysStay() async throws {
    try await withFixed { lab, daemon in
      let rig = try await RevocationRig(lab, daemon)
      let foreign = [
        "ZADD user:1:keys 1 ssh 2 api", "SADD user:2:keys api", "HSET user:3:about name ann",
        "SET user:4:about text", "ZADD user:5:sessions 1 talk", "SET session:flask x",
        "HSET session:talk data \u{0}hfe",
      ]
      for line in foreign { try await rig.direct(line) }
      let keys = foreign.map { $0.split(separator: " ")[1] }
      func state() async throws -> [RESPValue] {
        try await rig.redis.pipeline(keys.flatMap { [["DUMP", "\($0)"], ["PTTL", "\($0)"]] })
      }
      let original = try await state()
      var commands = ["LOGOUTALL *", "SWEEP", "SWEEP REMOVE", "SWEEP REKEY PLAIN", "SWEEP UPGRADE"]
      for user in 1...5 {
        let session = try await rig.create("USER \(user)")
        try await rig.direct("SETEX framework:\(user) 600 data")
        let attach = try await rig.ask("SESSION.ATTACH \(user) framework:\(user) IP 192.0.2.1")
        #expect(attach.errorWord == (user <= 2 ? "ERR" : nil))
        let unknown = String(session.handle.reversed())
        commands = ["LIST \(user)", "KILL \(user) \(unknown)", "LOGOUTALL \(user)"] + commands
      }
      for command in commands + ["STATS DURATION"] {
        #expect(try await rig.ask("SESSION.\(command)").errorWord == nil, "\(command)")
      }
      #expect(try await state() == original)
    }
  }

  @Test("An index entry without a session does not select the legacy key format")
  func flushKeepsKeyFormat() async throws {
    try await withFixed { lab, daemon in
      let rig = try await RevocationRig(lab, daemon)
      // This is what a login leaves when FLUSHDB runs between its two writes.
      try await rig.direct("FLUSHDB")
      try await rig.direct("ZADD sessions:active 99999999999999 flushed")
      try await rig.ask("SESSION.SWEEP UPGRADE")
      #expect(try await rig.direct("GET sessions:layout").text == "braces")
    }
  }
}

@Suite("Revocations that no replica has confirmed", .faultTest)
struct PendingRevocationTests {
  /// The body freezes the replica, `lab.nodes[1]`, to make revocations pending.
  private func withReplica(
    _ body: @escaping @Sendable (Topology, Daemon, TestDirectory) async throws -> Void
  ) async throws {
    let options = TopologyOptions {
      $0.replicas = 1
      $0.downAfterMilliseconds = 120_000
    }
    try await withDirectory { folder in
      try await Topology.with(options) { lab in
        let daemon = try await Daemon.start(
          for: lab, setup: .withoutDurability, arguments: setting("pool.workers=2"),
          environment: ["STATE_DIRECTORY": folder.path])
        try await withDaemon(daemon) { daemon in
          defer { lab.nodes[1].thaw() }
          try await body(lab, daemon, folder)
        }
      }
    }
  }

  @Test("The host rejects the sessions on a master that lacks the logout", arguments: ["*", "ann"])
  func deniedLocally(user: String) async throws {
    try await withReplica { lab, daemon, _ in
      let rig = try await RevocationRig(lab, daemon)
      let other = try await RevocationRig(lab, daemon)
      // More sessions than a logout buries individually.
      var ids: [String] = []
      for _ in 0..<120 { ids.append(try await rig.create("USER ann").id) }
      try await rig.snapshot()
      lab.nodes[1].freeze()
      #expect(try await rig.revoke("SESSION.LOGOUTALL \(user)") == "pending")
      try await rig.rollBack()
      let deadline = ContinuousClock.now + .milliseconds(400)
      // Workers cache the global epoch for 200 ms, so keep reading beyond that.
      var accepted = 0
      repeat {
        for id in ids.suffix(10) where try await other.isLive(id) { accepted += 1 }
      } while ContinuousClock.now < deadline
      #expect(accepted == 0)
      #expect(try await rig.ask("SESSION.SET \(ids[119]) new").errorWord == "NOSESSION")
      let login = try await rig.create("USER ann")
      #expect(try await other.isLive(login.id))
    }
  }

  @Test("The state file has a revocation before the reply is sent")
  func savedBeforeReply() async throws {
    try await withReplica { lab, daemon, folder in
      let rig = try await RevocationRig(lab, daemon)
      lab.nodes[1].freeze()
      for count in 1...12 {
        let session = try await rig.create("USER u\(count)")
        let command = [
          "DESTROY \(session.id)", "KILL u\(count) \(session.handle)", "LOGOUTALL u\(count)",
          "REGENERATE \(session.id)",
        ][count % 4]
        let reply = try await rig.ask("SESSION.\(command)")
        let saved = folder.read("denials").split(separator: "\n").count - 1
        #expect(reply.elements?.contains { $0.text == "pending" } == true)
        #expect(saved == count)
      }
    }
  }

  @Test("A retry does not delete a new session under a revoked attached key")
  func attachedKeyIsDeletedOnce() async throws {
    try await withReplica { lab, daemon, folder in
      let rig = try await RevocationRig(lab, daemon)
      try await rig.attach("framework", to: "ann")
      lab.nodes[1].freeze()
      #expect(try await rig.revoke("SESSION.LOGOUTALL ann") == "pending")
      try await rig.direct("SETEX framework 600 new")
      try await eventually("the logout is saved") { folder.read("denials").contains(" h") }
      lab.nodes[1].thaw()
      try await eventually("the logout is confirmed") { !folder.read("denials").contains(" h") }
      #expect(try await rig.exists("framework"))
    }
  }

  @Test("The retry of LOGOUTALL * deletes attached keys only if needed", arguments: [true, false])
  func everybodyIsRetried(isLost: Bool) async throws {
    try await withReplica { lab, daemon, folder in
      let rig = try await RevocationRig(lab, daemon)
      try await rig.attach("framework", to: "ann")
      try await rig.snapshot()
      lab.nodes[1].freeze()
      #expect(try await rig.revoke("SESSION.LOGOUTALL *") == "pending")
      if isLost { try await rig.rollBack() } else { try await rig.attach("framework", to: "ann") }
      try await daemon.restart(isGraceful: false)
      lab.nodes[1].thaw()
      try await eventually("the logout is confirmed") { !folder.read("denials").contains(":") }
      #expect(try await rig.exists("framework") == !isLost)
    }
  }
}
