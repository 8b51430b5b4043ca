// SPDX-License-Identifier: Apache-2.0
import RedisLab
import TestSupport
import Testing

/// Two authorities. The first signs certificates for 127.0.0.1, `redis.test` and `localhost`.
struct Certificates: Sendable {
  let folder: String

  private static let newKey = [
    "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
  ]
  private static let new = ["req", "-x509", "-days", "2"] + newKey

  init(in folder: TestDirectory) async throws {
    self.folder = folder.path
    for authority in ["ca", "other-ca"] {
      try await Self.openssl(
        Self.new + [
          "-subj", "/CN=\(authority)", "-keyout", "\(authority).key", "-out", "\(authority).pem",
        ], folder)
    }
    let subjects = [
      ("addressed", "IP:127.0.0.1"), ("named", "DNS:redis.test"), ("localhost", "DNS:localhost"),
    ]
    for (name, alternatives) in subjects { try await issue(name, alternatives, in: folder) }
  }

  func issue(_ name: String, _ alternatives: String, in folder: TestDirectory) async throws {
    try await Self.openssl(
      Self.new + [
        "-CA", "ca.pem", "-CAkey", "ca.key", "-subj", "/CN=\(name)",
        "-addext", "subjectAltName=\(alternatives)", "-addext", "basicConstraints=CA:FALSE",
        "-keyout", "\(name).key", "-out", "\(name).pem",
      ], folder)
  }

  /// Issues a certificate for 127.0.0.1 that expires in the same second.
  func issueExpired(_ name: String, in folder: TestDirectory) async throws {
    try await Self.openssl(
      ["req", "-new"] + Self.newKey + [
        "-subj", "/CN=\(name)", "-addext", "subjectAltName=IP:127.0.0.1",
        "-keyout", "\(name).key", "-out", "\(name).csr",
      ], folder)
    try await Self.openssl(
      [
        "x509", "-req", "-days", "0", "-copy_extensions", "copy", "-CA", "ca.pem",
        "-CAkey", "ca.key", "-in", "\(name).csr", "-out", "\(name).pem",
      ], folder)
  }

  private static func openssl(_ arguments: [String], _ folder: TestDirectory) async throws {
    let files = ["-in", "-keyout", "-out", "-CA", "-CAkey"]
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
