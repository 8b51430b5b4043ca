// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Rotated tokens and disabled commands", .faultTest)
struct TokenRotationTests {
  /// Replaces the token the way the kubelet updates a mounted secret.
  private static func mount(_ token: String, in folder: TestDirectory) throws {
    try #require(mkdir("\(folder.path)/..\(token)", 0o700) == 0)
    try folder.write("..\(token)/token", token)
    try #require(symlink("..\(token)", "\(folder.path)/..data_tmp") == 0)
    try #require(rename("\(folder.path)/..data_tmp", "\(folder.path)/..data") == 0)
  }

  @Test(
    "Open connections authenticate again after a symlink swap, and clients notice nothing",
    arguments: ["", "-client -config"])
  func rotation(deniedCommands: String) async throws {
    let folder = try TestDirectory()
    try Self.mount("token-one", in: folder)
    try #require(symlink("..data/token", "\(folder.path)/token") == 0)
    let user = "user app on >token-one >token-two ~* &* +@all \(deniedCommands)"
    let arguments = setting("redis.username=app", "redis.passwordFile=\(folder.path)/token")
    try await withFixed({ $0.extraRedis = [user] }, arguments: arguments) { lab, daemon in
      let admin = try await LabClient.connect(lab.initialMaster.endpoint)
      let (resp2, resp3) = (try await daemon.connect(), try await daemon.connect())
      let (watcher, worker) = (try await daemon.connect(), try await daemon.connect())
      try await resp3.command("HELLO", "3")
      for subscriber in [resp2, resp3] { try await subscriber.command("SUBSCRIBE", "news") }
      try await watcher.command("WATCH", "watched")
      try await worker.send(["BLPOP", "queue", "0"])
      let blocked = try await eventually("the blocked worker") { () -> String? in
        let list = try await admin.command("CLIENT", "LIST").text ?? ""
        return list.split(separator: "\n").first { $0.contains("cmd=blpop") }.map(String.init)
      }
      let monitor = try await LabClient.connect(lab.initialMaster.endpoint)
      try await monitor.command("MONITOR")
      var outdated = Set(try await admin.dataConnections().map(\.address))
      // Without CLIENT UNBLOCK, a blocked connection must be left alone.
      if !deniedCommands.isEmpty { outdated = outdated.filter { !blocked.contains("=\($0) ") } }

      try Self.mount("token-two", in: folder)
      var published = 0
      let deadline = ContinuousClock.now + .seconds(30)
      while !outdated.isEmpty {
        try #require(ContinuousClock.now < deadline, "not authenticated again: \(outdated)")
        published += 1
        #expect(try await admin.command("PUBLISH", "news", "\(published)") == .integer(2))
        for subscriber in [resp2, resp3] {
          #expect(try await subscriber.receive().elements?.last == .text("\(published)"))
        }
        while let line = try await monitor.receive().text, !line.contains("\"PUBLISH\"") {
          if line.contains("\"AUTH\"") { outdated = outdated.filter { !line.contains(" \($0)]") } }
        }
        outdated.formIntersection(try await admin.dataConnections().map(\.address))
        try await Task.sleep(for: .milliseconds(20))
      }

      try await admin.command("ACL", "SETUSER", "app", "<token-one")
      let replies = try await watcher.pipeline([["MULTI"], ["INCR", "n"], ["EXEC"]])
      #expect(replies.last == .array([.integer(1)]))
      #expect(try await watcher.command("RPUSH", "queue", "job") == .integer(1))
      #expect(try await worker.receive().elements?.last == .text("job"))
      #expect(try await watcher.command("SESSION.CREATE", "data").errorWord == nil)
      #expect(try await admin.command("PUBLISH", "news", "last") == .integer(2))
      #expect(try await resp2.receive().elements?.last == .text("last"))
      #expect(!daemon.log.contains("token-") && !daemon.log.contains("WRONGPASS"))
    }
  }

  @Test("A token that Redis rejects is logged, and open connections keep working")
  func rejectedToken() async throws {
    let folder = try TestDirectory()
    let file = try folder.write("token", "token-one")
    let arguments = setting("redis.passwordFile=\(file)")
    try await withFixed({ $0.password = "token-one" }, arguments: arguments) { _, daemon in
      let client = try await daemon.connect()
      for _ in 0..<2 { _ = try await client.pipeline([["MULTI"], ["INCR", "n"], ["EXEC"]]) }
      #expect(try await client.command("SET", "k", "v") == .simple("OK"))
      try folder.write("token", "token-two")
      try await eventually("the rejection in the log", within: 30_000) {
        daemon.log.contains("keep using the previous password")
      }
      #expect(try await client.command("GET", "k") == .text("v"))
      #expect(try await daemon.troubles().contains("Redis rejects the new password"))
      #expect(!daemon.log.contains("token-"))
    }
  }

  @Test("A rejected token behind unanswered commands gives no client another's reply")
  func rejectedInPipeline() async throws {
    let folder = try TestDirectory()
    let arguments = setting("redis.passwordFile=\(try folder.write("token", "token-one"))")
    try await withFixed({ $0.password = "token-one" }, arguments: arguments) { lab, daemon in
      var clients: [LabClient] = []
      for index in 0..<30 {
        clients.append(try await daemon.connect())
        try await clients[index].command("SET", "key\(index)", "\(index)")
      }
      lab.initialMaster.freeze()
      for (index, client) in clients.enumerated() {
        try await client.send(["GET", "key\(index)"])
        if index == 4 { try folder.write("token", "token-two") }
        // The commands must span the daemon's next check of the file.
        try await Task.sleep(for: .milliseconds(80))
      }
      lab.initialMaster.thaw()
      for (index, client) in clients.enumerated() {
        #expect(try await client.receive() == .text("\(index)"))
      }
    }
  }

  @Test("Commands, transactions and sessions work without CONFIG and CLIENT")
  func renamedCommands() async throws {
    let renamed = ["rename-command CONFIG \"\"", "rename-command CLIENT hidden-client"]
    try await withFixed({ $0.extraRedis = renamed }) { lab, daemon in
      let client = try await daemon.connect()
      #expect(try await client.command("CLIENT", "SETNAME", "shop") == .simple("OK"))
      #expect(try await client.command("SESSION.CREATE", "data").errorWord == nil)
      let replies = try await client.pipeline([["MULTI"], ["INCR", "n"], ["EXEC"]])
      #expect(replies.last == .array([.integer(1)]))
      try await lab.initialMaster.query(["hidden-client", "KILL", "TYPE", "normal"])
      #expect(try await client.command("GET", "n") == .text("1"))
      try await daemon.waitUntilServing()
    }
  }
}
