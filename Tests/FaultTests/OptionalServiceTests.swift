// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import TestSupport
import Testing

/// What a website can do without must not end what it cannot.
@Suite("The optional metrics and TCP listeners", .faultTest)
struct OptionalServiceTests {
  @Test("If the metrics port is in use, requests are served and metrics start once it is free")
  func metricsPort() async throws {
    let taken = Held<Listener?>(try Listener())
    let port = try #require(taken.value?.port)
    try await withFixed(arguments: setting("metrics.listen=127.0.0.1:\(port)")) { lab, daemon in
      let client = try await daemon.connect()
      try await daemon.waitForLog("metrics.listen: cannot listen on 127.0.0.1:\(port)")
      #expect(try await client.command("SET", "k", "v") == .simple("OK"))
      #expect(try await daemon.troubles().contains("metrics.listen: cannot listen"))
      let early = try await client.command("HOLDFAST.METRICS").text ?? ""
      #expect(early.contains("holdfast_trouble{part=\"metrics.listen\"} 1"))
      let findings = try await client.command("HOLDFAST.DOCTOR").elements ?? []
      #expect(findings.contains { $0.dictionary?["subject"]?.text == "metrics.listen" })
      // Longer than a graceful stop would take, in which it would answer, too.
      try await eventually("a second attempt", within: 20_000) {
        let uptime = try await client.command("HOLDFAST.STATUS").dictionary?["uptime-seconds"]
        return uptime?.integerValue ?? 0 >= 7
      }
      #expect(try await client.command("GET", "k") == .text("v"))

      taken.value = nil
      try await daemon.waitForLog("metrics.listen: listening on 127.0.0.1:\(port)")
      let figures = try await scrape(port)
      #expect(figures.contains("holdfast_build_info") && !figures.contains("holdfast_trouble{"))
      #expect(try await daemon.troubles().isEmpty)
      let lines = daemon.log.split(separator: "\n").filter { $0.contains("cannot listen on") }
      #expect(lines.count == 1, "it is said once")
    }
  }

  @Test("A client that requests metrics without reading them is disconnected")
  func unreadMetrics() async throws {
    // Nobody listens there once it is known.
    let port = try Listener().port
    try await withFixed(arguments: setting("metrics.listen=127.0.0.1:\(port)")) { _, daemon in
      try await eventually("figures") { try await scrape(port).contains("holdfast_build_info") }
      let before = try #require(daemon.rssKiB)
      try await LabThread.run {
        let client = try BlockingClient(.tcp("127.0.0.1", port))
        let requests = Array(
          String(repeating: "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n", count: 200).utf8)
        #expect(throws: (any Error).self) {
          for _ in 0..<2000 { try client.write(requests) }
        }
      }
      #expect(try #require(daemon.rssKiB) - before < 64 << 10)
    }
  }

  @Test("The metrics listener enforces TLS, its password and a connection limit")
  func openMetrics() async throws {
    try await withDirectory { folder in
      let certificates = try await Certificates(in: folder)
      let port = try Listener.freePort()
      let password = try folder.write("password", "a:b")
      let arguments = setting(
        "metrics.listen=0.0.0.0:\(port)", "metrics.passwordFile=\(password)",
        "metrics.certificateFile=\(folder.path)/addressed.pem",
        "metrics.keyFile=\(folder.path)/addressed.key")
      try await withFixed(arguments: arguments) { _, daemon in
        @Sendable func ask(_ header: String, _ path: String = "/live") async throws -> String {
          let script =
            "printf 'GET \(path) HTTP/1.0\\r\\n\(header)\\r\\n' | /usr/bin/openssl s_client -quiet "
            + "-connect 127.0.0.1:\(port) -CAfile \(folder.path)/ca.pem -verify_return_error "
            + "-ign_eof"
          return try await runProgram("/bin/bash", ["-c", script], in: folder).output
        }
        try await eventually("an answer") {
          try await ask("Authorization: Bearer a:b\\r\\n").contains("200 OK")
        }
        #expect(try await ask("").contains("401 Unauthorized"))
        #expect(try await ask("Authorization: Bearer b\\r\\n").contains("401 Unauthorized"))
        for path in ["/ready", "/metrics", "/livez/../metrics", "/status.json?/livez"] {
          #expect(try await ask("", path).contains("401 Unauthorized"), "\(path)")
        }
        for path in ["/livez", "/readyz"] {
          try await eventually(path) { try await ask("", path).contains("\r\n\r\nok\n") }
        }
        #expect(try await scrape(port).isEmpty, "without TLS")

        // Of 60 that say nothing 32 are kept.
        let idle = Held<[LabClient]>([])
        for _ in 0..<60 {
          idle.value.append(try await LabClient.connect(.tcp("127.0.0.1", port)))
        }
        try await eventually("an end for those beyond the limit") {
          var closed = 0
          for client in idle.value where try await client.isClosed(within: 20) { closed += 1 }
          return closed >= 28
        }
        idle.value = []
        try await eventually("an answer again") {
          try await ask("Authorization: Bearer a:b\\r\\n").contains("200 OK")
        }
        withExtendedLifetime(certificates) {}
      }
    }
  }

  @Test("Another daemon's metrics socket is not replaced")
  func metricsSocket() async throws {
    try await withDirectory { folder in
      let path = "\(folder.path)/metrics.sock"
      try await withFixed(arguments: setting("metrics.listen=\(path)")) { lab, first in
        try await eventually("the first one's socket") { access(path, F_OK) == 0 }
        let second = try await Daemon.start(
          arguments: ["--redis", "\(lab.initialMaster.endpoint)"]
            + setting("metrics.listen=\(path)"))
        try await withDaemon(second) { second in
          try await second.waitForLog("metrics.listen \(path) is in use")
          let client = try await second.connect()
          #expect(try await client.command("SET", "k", "v") == .simple("OK"))
        }
        #expect(try await first.troubles().isEmpty)
        #expect(access(path, F_OK) == 0)
      }
    }
  }

  @Test("Startup fails if the port of tcp.address is in use")
  func tcpPort() async throws {
    let taken = try Listener()
    try await withDirectory { folder in
      let password = try folder.write("password", "secret")
      let run = try await runProgram(
        Daemon.find(),
        ["--listen", "\(folder.path)/app.sock", "--redis", "127.0.0.1:1"]
          + setting("tcp.address=127.0.0.1:\(taken.port)", "tcp.passwordFile=\(password)"),
        in: folder)
      #expect(run.status == .exited(78))
      #expect(run.output.contains("cannot listen on tcp.address 127.0.0.1:\(taken.port)"))
    }
    withExtendedLifetime(taken) {}
  }

  private func scrape(_ port: Int) async throws -> String {
    let folder = try TestDirectory()
    let script =
      "exec 2>/dev/null 3<>/dev/tcp/127.0.0.1/\(port); "
      + "printf 'GET /metrics HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3"
    let run = try await runProgram("/bin/bash", ["-c", script], in: folder)
    return run.output
  }
}
