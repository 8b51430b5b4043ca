// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Passwords from files", .faultTest)
struct CredentialTests {
  private static func options() -> TopologyOptions {
    TopologyOptions {
      $0.replicas = 0
      $0.sentinels = 1
      $0.quorum = 1
      $0.password = "redis-secret-1"
      $0.sentinelPassword = "sentinel-secret-1"
    }
  }

  @Test("Redis and Sentinel have separate passwords, and new connections use a changed file")
  func rotation() async throws {
    try await Topology.with(Self.options()) { lab in
      try await withDirectory { folder in
        let redis = try folder.write("redis", "redis-secret-1\n")
        let sentinel = try folder.write("sentinel", "sentinel-secret-1")
        let daemon = try await Daemon.start(
          for: lab,
          arguments: setting("redis.passwordFile=\(redis)", "sentinel.passwordFile=\(sentinel)"))
        try await withDaemon(daemon) { daemon in
          let master = lab.initialMaster
          let history = try await Load.on(daemon, sessions: 2, counters: 0) { load in
            let admin = try await LabClient.connect(master.endpoint)
            #expect(try await admin.command("AUTH", "redis-secret-1") == .simple("OK"))
            try folder.write("redis", "redis-secret-2\n")
            try await admin.command("CONFIG", "SET", "requirepass", "redis-secret-2")
            try await lab.sentinels[0].query(
              ["SENTINEL", "SET", "mymaster", "auth-pass", "redis-secret-2"])
            // Connections keep what they once proved; new ones prove it anew.
            try await load.waitForProgress(50)
            try await admin.command("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
            try await load.waitForProgress()
            #expect(
              try await admin.command("CONFIG", "SET", "requirepass", "redis-secret-1")
                == .simple("OK"))
          }
          #expect(history.errors == [] && history.wrongReads.isEmpty)
          try await history.verify(at: master)
          Self.expectNoSecret(in: daemon.log)
        }
      }
    }
  }

  @Test("A wrong password causes NOMASTER, and the log names the server but not the password")
  func wrong() async throws {
    try await Topology.with(Self.options()) { lab in
      try await withDirectory { folder in
        let redis = try folder.write("redis", "redis-secret-1")
        let sentinel = try folder.write("sentinel", "sentinel-secret-1")
        let wrong = try folder.write("wrong", "redis-secret-wrong")
        for (files, says) in [
          ((wrong, sentinel), "Redis \(lab.initialMaster.endpoint) rejected the credentials"),
          ((redis, wrong), "sentinel \(lab.sentinels[0].endpoint) rejected the credentials"),
        ] {
          let daemon = try await Daemon.start(
            for: lab,
            arguments: setting(
              "redis.passwordFile=\(files.0)", "sentinel.passwordFile=\(files.1)",
              "failover.waitMilliseconds=1000"))
          try await withDaemon(daemon) { daemon in
            let client = try await daemon.connect()
            let reply = try await client.command("GET", "k")
            #expect(reply.errorWord == "NOMASTER")
            #expect(!"\(reply)".contains("secret"))
            try await daemon.waitForLog(says)
            #expect(daemon.log.contains("WRONGPASS"))
            Self.expectNoSecret(in: daemon.log)
          }
        }
      }
    }
  }

  private static func expectNoSecret(in log: String) {
    #expect(!log.isEmpty && !log.contains("-secret-"))
  }
}

@Suite("TLS to Redis and sentinels", .faultTest)
struct TLSTests {
  @Test("Full verification by address and by name; another authority and a wrong name are refused")
  func verification() async throws {
    try await withDirectory { folder in
      let certificates = try await Certificates(in: folder)
      let ports = (redis: try Listener.freePort(), sentinel: try Listener.freePort())
      let options = TopologyOptions {
        $0.replicas = 0
        $0.sentinels = 1
        $0.quorum = 1
        $0.extraRedis = certificates.server("named", port: ports.redis)
        // The lab's own master is watched without TLS; the daemon's under a name of its own, with
        // it.
        $0.extraSentinel =
          certificates.server("addressed", port: ports.sentinel)
          + ["sentinel monitor secure 127.0.0.1 \(ports.redis) 2"]
      }
      try await Topology.with(options) { lab in
        let sentinel = [
          "--sentinels", "127.0.0.1:\(ports.sentinel)", "--master", "secure",
        ]
        let both =
          sentinel + setting("sentinel.tls.enabled=true", "redis.tls.enabled=true")
        let own = "\(folder.path)/ca.pem"
        let other = "\(folder.path)/other-ca.pem"
        let name = setting("redis.tls.serverName=redis.test")

        // All is right.
        try await serve(
          both + name + setting("sentinel.tls.caFile=\(own)", "redis.tls.caFile=\(own)"), lab)
        // The chain alone.
        try await serve(
          both
            + setting(
              "sentinel.tls.caFile=\(own)", "redis.tls.caFile=\(own)", "redis.tls.verify=ca"), lab)
        // The certificate has a name, and no address.
        try await refuse(
          both + setting("sentinel.tls.caFile=\(own)", "redis.tls.caFile=\(own)"),
          says: "127.0.0.1:\(ports.redis)")
        try await refuse(
          both + name + setting("sentinel.tls.caFile=\(own)", "redis.tls.caFile=\(other)"),
          says: "127.0.0.1:\(ports.redis)")
        try await refuse(
          both + name + setting("sentinel.tls.caFile=\(other)", "redis.tls.caFile=\(own)"),
          says: "sentinel 127.0.0.1:\(ports.sentinel)")
      }
    }
  }

  private func serve(_ arguments: [String], _ lab: Topology) async throws {
    try await withDaemon(try await Daemon.start(arguments: arguments)) { daemon in
      let client = try await daemon.connect()
      let value = "\(UInt32.random(in: 0...UInt32.max))"
      let reply = try await client.command("SET", "k", value)
      #expect(reply == .simple("OK"), "\(daemon.log)")
      #expect(try await lab.initialMaster.query(["GET", "k"]) == .text(value))
    }
  }

  private func refuse(_ arguments: [String], says node: String) async throws {
    let all = arguments + setting("failover.waitMilliseconds=1000")
    try await withDaemon(try await Daemon.start(arguments: all)) { daemon in
      let client = try await daemon.connect()
      #expect(try await client.command("SET", "k", "leak").errorWord == "NOMASTER")
      try await eventually("the reason in the log") {
        daemon.log.split(separator: "\n").contains {
          $0.contains(node) && ($0.contains("TLS") || $0.lowercased().contains("certificate"))
        }
      }
      // Those of these tests end tomorrow: most often that is why one is refused.
      let findings =
        try await client.command("HOLDFAST.DOCTOR").elements?
        .map { $0.elements?.compactMap(\.text) ?? [] } ?? []
      let address = node.split(separator: " ").last ?? ""
      #expect(
        findings.contains { finding in
          finding.contains("certificate-ends") && finding.contains { $0.contains(address) }
        },
        "\(findings)")
    }
  }
}
