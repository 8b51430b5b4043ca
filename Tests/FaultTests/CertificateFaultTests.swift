// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Certificate names and expiry", .faultTest)
struct CertificateFaultTests {
  /// Runs `body` with the arguments for a daemon that reaches one Redis over TLS.
  private static func withServer(
    _ certificate: String, _ body: @Sendable ([String], Certificates) async throws -> Void
  ) async throws {
    try await withDirectory { folder in
      let certificates = try await Certificates(in: folder)
      try await certificates.issue("unusual", "DNS:redis_master,IP:10.1.2.3,IP:::2", in: folder)
      try await certificates.issueExpired("expired", in: folder)
      let port = try Listener.freePort()
      try await Topology.withSingle({ $0.extraRedis = certificates.server(certificate, port: port) }
      ) { _ in
        try await body(
          ["--redis", "127.0.0.1:\(port)"] + setting("redis.tls.enabled=true"), certificates)
      }
    }
  }

  private static func expectReason(_ reason: String, _ observed: ObservedDaemon) async throws {
    let client = try await observed.daemon.connect()
    try await eventually("'\(reason)' in the status", within: 20_000, every: 50) {
      try await client.command("HOLDFAST.STATUS").dictionary?["reason"]?.text?.contains(reason)
        == true
    }
  }

  @Test("A name with an underscore, or an IP address, is verified like any other name")
  func unusualNames() async throws {
    try await Self.withServer("unusual") { arguments, certificates in
      let cases: [(name: String, authority: String, reason: String?)] = [
        ("Redis_Master", "ca", nil), ("10.1.2.3", "ca", nil), ("::2", "ca", nil),
        ("redis_other", "ca", "does not list redis_other"),
        ("127.0.0.1", "ca", "does not list 127.0.0.1"),
        ("redis_master", "other-ca", "certificate verify failed"),
      ]
      for (name, authority, reason) in cases {
        let tls = setting(
          "redis.tls.serverName=\(name)", "redis.tls.caFile=\(certificates.folder)/\(authority).pem"
        )
        try await ObservedDaemon.with(arguments + tls) { observed in
          if let reason { return try await Self.expectReason(reason, observed) }
          try await observed.daemon.waitUntilServing()
          #expect(try await observed.daemon.connect().command("SET", "k", "v") == .simple("OK"))
        }
      }
    }
  }

  @Test("An expired certificate is called expired, and its expiry is a metric")
  func expired() async throws {
    try await Self.withServer("expired") { arguments, certificates in
      let tls = setting("redis.tls.caFile=\(certificates.folder)/ca.pem")
      try await ObservedDaemon.with(arguments + tls) { observed in
        try await Self.expectReason("the server's certificate has expired", observed)
        try await eventually("both certificates in the metrics", within: 20_000, every: 200) {
          let metrics = try await observed.page("/metrics")
          return [arguments[1], "redis.tls.caFile"].allSatisfy {
            metrics.contains("holdfast_certificate_expiry_timestamp_seconds{certificate=\"\($0)\"}")
          }
        }
      }
    }
  }
}
