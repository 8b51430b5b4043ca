// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("A server that is slow to finish TLS handshakes", .faultTest)
struct SlowHandshakeTests {
  /// The delay exceeds the timeouts of both the monitor and the workers.
  @Test func isEventuallyUsed() async throws {
    try await withDirectory { folder in
      let certificates = try await Certificates(in: folder)
      try await certificates.issue("slow", "IP:127.0.0.1", in: folder)
      let port = try Listener.freePort()
      try await Topology.withSingle({ $0.extraRedis = certificates.server("slow", port: port) }) {
        _ in
        let relay = try StickyRelay(to: port, setupMilliseconds: 1400)
        defer { relay.stop() }
        let arguments =
          ["--redis", "127.0.0.1:\(relay.port)"]
          + setting(
            "redis.tls.enabled=true", "redis.tls.caFile=\(certificates.folder)/ca.pem",
            "failover.waitMilliseconds=1000")
        try await ObservedDaemon.with(arguments) { observed in
          let client = try await observed.daemon.connect()
          try await eventually("a successful write", within: 60_000, every: 100) {
            try await client.command("SET", "k", "v") == .okay
          }
        }
      }
    }
  }
}
