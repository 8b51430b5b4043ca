// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("The master dies or freezes under load, with TLS to all servers", .faultTest)
struct TLSFailoverTests {
  /// A topology in which everyone speaks TLS, and a daemon that follows it.
  private func withTLS(
    _ servers: TopologyOptions, _ body: @Sendable (Topology, Daemon) async throws -> Void
  ) async throws {
    try await withDirectory { folder in
      let certificates = try await Certificates(in: folder)
      var options = servers
      options.tls = certificates.files
      try await withLab(options, arguments: certificates.settings, body)
    }
  }

  @Test("kill -9: a pause, no error")
  func kill() async throws {
    try await withTLS(.recommended()) { lab, daemon in try await lab.killMasterUnderLoad(daemon)
    }
  }

  @Test("SIGSTOP, promotion, SIGCONT: nothing acknowledged is lost")
  func freeze() async throws {
    try await withTLS(.quickToFailOver()) { lab, daemon in
      try await lab.freezeMasterUnderLoad(daemon)
    }
  }
}
