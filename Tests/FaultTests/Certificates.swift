// SPDX-License-Identifier: Apache-2.0
import RedisLab
import TestSupport
import Testing

/// Two authorities. The first signs certificates for 127.0.0.1, `redis.test` and `localhost`.
struct Certificates: Sendable {
  let folder: String

  init(in folder: TestFolder) async throws {
    self.folder = folder.path
    let new = [
      "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2",
    ]
    for authority in ["ca", "other-ca"] {
      try await Self.openssl(
        ["req", "-x509"] + new + [
          "-subj", "/CN=\(authority)", "-keyout", "\(authority).key", "-out", "\(authority).pem",
        ], folder)
    }
    let subjects = [
      ("addressed", "IP:127.0.0.1"), ("named", "DNS:redis.test"), ("localhost", "DNS:localhost"),
    ]
    for (name, alternative) in subjects {
      try await Self.openssl(
        ["req", "-x509"] + new + [
          "-CA", "ca.pem", "-CAkey", "ca.key", "-subj", "/CN=\(name)",
          "-addext", "subjectAltName=\(alternative)", "-addext", "basicConstraints=CA:FALSE",
          "-keyout", "\(name).key", "-out", "\(name).pem",
        ], folder)
    }
  }

  private static func openssl(_ arguments: [String], _ folder: TestFolder) async throws {
    let files = ["-keyout", "-out", "-CA", "-CAkey"]
    var all: [String] = []
    for argument in arguments {
      let isFile = all.last.map { files.contains($0) } ?? false
      all.append(isFile ? "\(folder.path)/\(argument)" : argument)
    }
    let run = try await runProgram("/usr/bin/openssl", all, in: folder)
    try #require(run.status == .exited(0), "openssl: \(run.output)")
  }

  /// What all servers of a topology show.
  var files: TLSFiles {
    TLSFiles(
      authority: "\(folder)/ca.pem", certificate: "\(folder)/addressed.pem",
      key: "\(folder)/addressed.key")
  }

  /// The daemon's settings for such a topology.
  var settings: [String] {
    setting(
      "redis.tls.enabled=true", "redis.tls.caFile=\(folder)/ca.pem",
      "sentinel.tls.enabled=true", "sentinel.tls.caFile=\(folder)/ca.pem")
  }

  func server(_ name: String, port: Int) -> [String] {
    [
      "tls-port \(port)", "tls-cert-file \(folder)/\(name).pem",
      "tls-key-file \(folder)/\(name).key", "tls-ca-cert-file \(folder)/ca.pem",
      "tls-auth-clients no",
    ]
  }
}
