// SPDX-License-Identifier: Apache-2.0
import NIOCore
import NIOSSL
import RedisLab
import TestSupport
import Testing

@testable import HoldfastClient

@Suite struct AddressTests {
  @Test(arguments: [
    ("/run/a:b.sock", "/run/a:b.sock", "setting"), ("relative.sock", "relative.sock", "setting"),
    ("unix:///run/a%20b.sock", "/run/a b.sock", "setting"),
    ("redis://localhost", "localhost:6379", "setting"),
    ("redis://:p%40%2Fü@127.0.0.1:6390/1", "127.0.0.1:6390", "p@/ü"),
    ("redis://default:a:b@[::1]:6390", "[::1]:6390", "a:b"),
  ])
  func parsesAddresses(url: String, location: String, password: String) throws {
    var configuration = HoldfastClient.Configuration()
    configuration.password = "setting"
    try configuration.setURL(url)
    #expect(configuration.location == location && configuration.password == password)
  }

  @Test(arguments: [
    "", "redis://", "redis:/:secret@localhost", "http://localhost", "unix://relative",
    "localhost:6390", "redis://localhost:0", "redis://localhost:65536", "redis://localhost:x",
    "redis://[::1", "redis://:%zz@localhost", "redis://:%ff@localhost", "redis://ann:a@localhost",
    "redis://localhost?password=secret", "redis://localhost/x",
  ])
  func rejectsAddresses(_ url: String) {
    #expect(throws: WebSessionError.invalidURL) { try WebSessionManager(url: url) }
  }

  @Test func aTLSAddressNeverFallsBackToPlaintext() {
    #expect(throws: WebSessionError.missingTLSHandler) {
      try WebSessionManager(url: "rediss://localhost")
    }
  }

  @Test(.realTime) func connectsOverTLS() async throws {
    let folder = try TestDirectory()
    let (certificate, key) = ("\(folder.path)/certificate.pem", "\(folder.path)/key.pem")
    let openssl = try ChildProcess.start(
      "/usr/bin/openssl",
      arguments: [
        "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1",
        "-nodes", "-days", "2", "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1",
        "-keyout", key, "-out", certificate,
      ], environment: [:], logFile: "\(folder.path)/openssl.log")
    _ = try await openssl.wait()
    let settings = [
      "tcp.tls=true", "tcp.certificateFile=\(certificate)", "tcp.keyFile=\(key)",
      "tcp.passwordFile=\(try folder.write("password", "p@ss"))",
    ]
    var tls = TLSConfiguration.makeClientConfiguration()
    tls.trustRoots = .file(certificate)
    let context = try NIOSSLContext(configuration: tls)

    try await Topology.with(
      TopologyOptions {
        $0.replicas = 0
        $0.sentinels = 0
      }
    ) { lab in
      let (daemon, port) = try await Self.listen(redis: "\(lab.initialMaster.endpoint)", settings)
      var configuration = HoldfastClient.Configuration()
      configuration.namespace = "shop"
      configuration.makeTLSHandler = { _ in
        try NIOSSLClientHandler(context: context, serverHostname: nil)
      }
      await #expect(throws: Never.self) {
        let manager = try WebSessionManager(
          url: "rediss://:p%40ss@127.0.0.1:\(port)", configuration: configuration)
        let failures = try await manager.countFailedLogin(of: "ann")
        #expect(failures == 1)
        await manager.close()
      }
      await daemon.stop()
    }
    withExtendedLifetime(folder) {}
  }

  /// Starts a daemon on the first free port of a range that no other test uses.
  private static func listen(redis: String, _ settings: [String]) async throws -> (Daemon, Int) {
    var port = 32_700
    while true {
      let options = (settings + ["tcp.address=127.0.0.1:\(port)"]).flatMap { ["--set", $0] }
      do {
        return (try await Daemon.start(arguments: ["--redis", redis] + options), port)
      } catch  where port < 32_710 {
        port += 1
      }
    }
  }
}
