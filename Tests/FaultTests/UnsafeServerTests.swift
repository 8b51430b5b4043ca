// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// `holdfast init`, the upgrade check and the daemon name the servers that would lose data.
@Suite(.faultTest) struct UnsafeServerTests {
  private func expect(
    _ program: String, _ arguments: [String], status: Int32, _ texts: String...
  ) async throws {
    let run = try await runProgram(Program.find(program), arguments, in: TestDirectory())
    let output = run.output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    #expect(run.status == .exited(status) && texts.allSatisfy(output.contains), "\(run)")
  }

  @Test func aNodeThatWouldSkipTransactionsGetsNoStampsAndNoNewSessions() async throws {
    let options = TopologyOptions {
      ($0.replicas, $0.sentinels, $0.appendOnly) = (0, 0, true)
      $0.extraRedis = ["user app on >secret ~* &* +@all"]
    }
    try await Topology.with(options) { lab in
      let (folder, admin) = (
        try TestDirectory(), try await LabClient.connect(lab.initialMaster.endpoint)
      )
      let (address, password) = ("\(lab.initialMaster.endpoint)", try folder.write("p", "secret"))
      let version = try await lab.initialMaster.info("server")["redis_version"]
      // Some other versions replay their file without the ACL.
      guard version?.hasPrefix("7.0.") == true else { return }
      let arguments =
        ["--redis", address]
        + setting(
          "redis.username=app", "redis.passwordFile=\(password)", "durability.exactlyOnce=true")
      let id = try await withDaemon(await Daemon.start(arguments: arguments)) { daemon in
        try #require(await daemon.connect().command("SESSION.CREATE", "{}").elements?.first?.text)
      }
      _ = try await admin.pipeline([
        ["AUTH", "app", "secret"], ["FLUSHDB"], ["ACL", "SETUSER", "default", "reset"],
      ])

      let fix = "ACL SETUSER default off ~* &* +@all"
      let login = ["--redis-username", "app", "--redis-password-file", password]
      try await expect(
        "holdfast", ["init", address, "--output", "\(folder.path)/f.yaml"] + login, status: 1, fix)
      try await expect("holdfastd", ["--check-upgrade"] + arguments, status: 78, fix)
      try await withDaemon(await Daemon.start(arguments: arguments)) { daemon in
        try await daemon.waitForLog(fix)
        let client = try await daemon.connect()
        /// Writes, and returns the stamp key's members. Only a stamp's counter has a colon.
        @Sendable func write() async throws -> [String] {
          #expect(try await client.command("SET", "cart", "7") == .okay)
          let members = try await admin.command("ZRANGE", "holdfast:stamps", "0", "-1")
          return members.elements?.compactMap(\.text) ?? []
        }
        try await eventually("a registration for the time marks") { try await !write().isEmpty }
        #expect(try await !write().contains { $0.contains(":") })
        let refusal = try await client.command("SESSION.CREATE", "{}")
        #expect(refusal.errorWord == "DENIED" && "\(refusal)".contains(fix))
        #expect(try await client.command("SESSION.DESTROY", id).elements?.first == .integer(1))

        _ = try await admin.command(fix.split(separator: " ").map { String($0) })
        try await eventually("a new session and a stamp") {
          guard try await client.command("SESSION.CREATE", "{}").errorWord == nil else {
            return false
          }
          return try await write().contains { $0.contains(":") }
        }
      }
    }
  }

  @Test func nodesThatCannotBeHeldAreRefusedByInitAndReportedByTheDaemon() async throws {
    try await withLab(setup: .onlyAddresses) { lab, daemon in
      let folder = try TestDirectory()
      let initialize = ["init", lab.sentinelList, "--force", "--output", "\(folder.path)/f.yaml"]
      let fix = "repl-diskless-sync-delay 2"
      try await expect("holdfast", initialize, status: 1, "CONFIG SET \(fix)", "--safe-restarts")
      #expect(folder.read("f.yaml").isEmpty)
      #expect(try await daemon.connect().command("SET", "cart", "7") == .okay)
      try await eventually("the warning of status", every: 250) {
        try await
          "\(daemon.connect().command("HOLDFAST.STATUS").dictionary?["warnings"]?.elements?.map(\.text) ?? [])"
          .contains(fix)
      }
      try await expect(
        "holdfast", ["doctor", "--socket", daemon.socketPath], status: 1, "[restart-unsafe]")

      for node in lab.nodes {
        try await node.query(
          ["CONFIG", "SET", "repl-diskless-sync", "yes"])
        try await node.query(["CONFIG", "SET", "repl-diskless-sync-delay", "2"])
      }
      try await expect("holdfast", initialize, status: 0, "Install the guard")
    }
  }

  @Test func theUpgradeCheckListsChangedDefaultsAndStopsBeforeWritesWouldFail() async throws {
    let options = TopologyOptions.recommended {
      $0.extraRedis = ["user app on >secret ~* &* +@all -wait"]
    }
    try await Topology.with(options) { lab in
      let folder = try TestDirectory()
      let check = ["--check-upgrade", "--sentinels", lab.sentinelList, "--master", "mymaster"]
      let narrow =
        check
        + setting("redis.username=app", "redis.passwordFile=\(try folder.write("p", "secret"))")
      try await expect("holdfastd", check, status: 0, "durability.mode: replicated (was async)")
      try await expect("holdfastd", check + setting("replay=often"), status: 78, "replay")
      try await expect("holdfastd", narrow, status: 78, "+wait", "durability.mode: async")
      try await expect("holdfastd", narrow + setting("durability.mode=async"), status: 0)
      let admin = try await LabClient.connect(lab.initialMaster.endpoint)
      for (layout, isRefused) in [("former", true), ("moving", true), ("braces", false)] {
        _ = try await admin.pipeline([["SELECT", "1"], ["SET", "sessions:layout", layout]])
        try await expect(
          "holdfastd", check, status: isRefused ? 78 : 0, isRefused ? "sessions upgrade" : "accepts"
        )
      }
      for replica in lab.nodes.dropFirst() { await replica.kill() }
      try await expect("holdfastd", check, status: 78, "no replica is in sync")
      withExtendedLifetime(folder) {}
    }
  }
}
