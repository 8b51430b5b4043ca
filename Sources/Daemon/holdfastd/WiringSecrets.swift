// SPDX-License-Identifier: Apache-2.0
import NIOSSL
import Operations
import Settings

/// The password and certificate files. Each is reread when its contents change, but changing a path
/// requires a restart.
struct SecretFiles: Sendable {
  let redisPassword: ReloadingFiles<String>?
  let sentinelPassword: ReloadingFiles<String>?
  let socketPassword: ReloadingFiles<String>?
  let tcpPassword: ReloadingFiles<String>?
  let redisTLS: ReloadingFiles<NIOSSLContext>?
  let sentinelTLS: ReloadingFiles<NIOSSLContext>?
  /// The TCP listener's TLS context; nil for plain TCP.
  let tcpTLS: ReloadingFiles<NIOSSLContext>?
  let metricsPassword: ReloadingFiles<String>?
  /// The TLS context of `metrics.listen`; nil for plain HTTP.
  let metricsTLS: ReloadingFiles<NIOSSLContext>?

  /// Reads all files; throws an `UnusableFile` if one cannot be used.
  init(_ settings: Settings) throws {
    redisPassword = try Self.password(settings.redis.passwordFile, key: "redis.passwordFile")
    sentinelPassword = try Self.password(
      settings.sentinel.passwordFile, key: "sentinel.passwordFile")
    socketPassword = try Self.password(settings.listen.passwordFile, key: "listen.passwordFile")
    tcpPassword = try Self.password(settings.tcp.passwordFile, key: "tcp.passwordFile")
    redisTLS = try Self.client(settings.redis.tls, key: "redis.tls")
    sentinelTLS = try Self.client(settings.sentinel.tls, key: "sentinel.tls")
    let (tcp, metrics) = (settings.tcp, settings.metrics)
    tcpTLS = tcp.tls ? try Self.server(tcp.certificateFile, tcp.keyFile, key: "tcp") : nil
    metricsPassword = try Self.password(metrics.passwordFile, key: "metrics.passwordFile")
    metricsTLS = try Self.server(metrics.certificateFile, metrics.keyFile, key: "metrics")
  }

  var all: [any WatchedFiles] {
    let all: [(any WatchedFiles)?] = [
      redisPassword, sentinelPassword, socketPassword, tcpPassword, redisTLS, sentinelTLS,
      tcpTLS, metricsPassword, metricsTLS,
    ]
    return all.compactMap { $0 }
  }

  var metricsAccess: MetricsAccess {
    var access = MetricsAccess()
    if let metricsTLS { access.tls = { metricsTLS.value } }
    if let metricsPassword { access.password = { metricsPassword.value } }
    return access
  }

  /// The file is checked each time the password is needed, so that a new password applies
  /// immediately.
  private static func password(_ path: String?, key: String) throws -> ReloadingFiles<String>? {
    guard let path else { return nil }
    let file = SecretFile(path)
    return try ReloadingFiles(key: key, files: [path], checkInterval: .zero) { try file.read() }
  }

  private static func client(
    _ tls: Settings.TLS, key: String
  ) throws -> ReloadingFiles<NIOSSLContext>? {
    guard tls.enabled else { return nil }
    let authorities = tls.caFile.map { [$0] } ?? systemAuthorities
    let files = authorities + [tls.certificateFile, tls.keyFile].compactMap { $0 }
    return try ReloadingFiles(key: key, files: files, checkInterval: .seconds(1)) {
      try naming(key) {
        try TLSContext.client(
          caFile: tls.caFile, certificateFile: tls.certificateFile, keyFile: tls.keyFile,
          verify: tls.verify)
      }
    }
  }

  /// The usual locations of the system's CA bundle.
  private static let systemAuthorities = [
    "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
  ]

  /// A listener's TLS context; nil if it has no certificate.
  private static func server(
    _ certificateFile: String?, _ keyFile: String?, key: String
  ) throws -> ReloadingFiles<NIOSSLContext>? {
    guard let certificateFile, let keyFile else { return nil }
    let files = [certificateFile, keyFile]
    return try ReloadingFiles(key: "\(key).tls", files: files, checkInterval: .seconds(1)) {
      try naming(key) { try TLSContext.server(certificateFile: certificateFile, keyFile: keyFile) }
    }
  }

  /// Calls `make` and rewrites a TLS error to name the setting in section `key` that caused it.
  private static func naming(_ key: String, _ make: () throws -> NIOSSLContext) throws
    -> NIOSSLContext
  {
    do {
      return try make()
    } catch TLSContext.Failure.unreadable(let role, let path, let reason) {
      throw UnusableFile(description: "\(key).\(role.rawValue): cannot use \(path): \(reason)")
    } catch TLSContext.Failure.invalid(let role, let path, let reason) {
      let item = role == .keyFile ? "unencrypted PEM private key" : "PEM certificate"
      throw UnusableFile(
        description: "\(key).\(role.rawValue): \(path) contains no \(item): \(reason)")
    } catch TLSContext.Failure.keyMismatch {
      throw UnusableFile(
        description: "\(key).keyFile: the key does not match \(key).certificateFile")
    }
  }
}
