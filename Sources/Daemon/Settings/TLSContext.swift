// SPDX-License-Identifier: Apache-2.0
import NIOCore
import NIOSSL

/// Builds TLS contexts from PEM files, so that `holdfast init` connects as the daemon does.
package enum TLSContext {
  /// The role of a file. The raw value is the name of its setting.
  package enum Role: String, Sendable {
    case caFile, certificateFile, keyFile
  }

  /// Why the files cannot be used. Callers word it in terms of their settings or options.
  package enum Failure: Error {
    case unreadable(Role, path: String, reason: String)
    case invalid(Role, path: String, reason: String)
    case keyMismatch
  }

  /// A context for connections to Redis or sentinels.
  package static func client(
    caFile: String?, certificateFile: String?, keyFile: String?,
    verify: Settings.TLS.Verification = .full
  ) throws(Failure) -> NIOSSLContext {
    var configuration = TLSConfiguration.makeClientConfiguration()
    // By default, closing a connection to a silent server takes five seconds.
    configuration.shutdownTimeout = .milliseconds(50)
    if let caFile {
      let (file, roots) = try read(caFile, .caFile, NIOSSLCertificate.fromPEMBytes)
      configuration.trustRoots = file.hasTrustAttributes ? .file(caFile) : .certificates(roots)
    }
    if let certificateFile { configuration.certificateChain = try chain(certificateFile) }
    if let keyFile { configuration.privateKey = try key(keyFile) }
    switch verify {
    case .full: configuration.certificateVerification = .fullVerification
    case .ca: configuration.certificateVerification = .noHostnameVerification
    case .none: configuration.certificateVerification = .none
    }
    return try context(configuration)
  }

  /// A context for a listener.
  package static func server(
    certificateFile: String, keyFile: String
  ) throws(Failure) -> NIOSSLContext {
    try context(
      .makeServerConfiguration(certificateChain: chain(certificateFile), privateKey: key(keyFile)))
  }

  private static func chain(_ path: String) throws(Failure) -> [NIOSSLCertificateSource] {
    try read(path, .certificateFile, NIOSSLCertificate.fromPEMBytes).items.map { .certificate($0) }
  }

  private static func key(_ path: String) throws(Failure) -> NIOSSLPrivateKeySource {
    let found = try read(path, .keyFile) { [try NIOSSLPrivateKey(bytes: $0, format: .pem)] }
    return .privateKey(found.items[0])
  }

  /// Returns at least one item.
  private static func read<Item>(
    _ path: String, _ role: Role, _ parse: ([UInt8]) throws -> [Item]
  ) throws(Failure) -> (file: PEMFile, items: [Item]) {
    let file: PEMFile
    do throws(Files.Failure) {
      file = try PEMFile(path)
    } catch {
      throw .unreadable(role, path: path, reason: error.reason)
    }
    guard let items = try? parse(file.bytes), !items.isEmpty else {
      throw .invalid(role, path: path, reason: file.diagnosis)
    }
    return (file, items)
  }

  /// Each file has already been parsed, so a failure means that they do not match.
  private static func context(_ configuration: TLSConfiguration) throws(Failure) -> NIOSSLContext {
    var configuration = configuration
    configuration.minimumTLSVersion = .tlsv12
    guard let context = try? NIOSSLContext(configuration: configuration) else { throw .keyMismatch }
    return context
  }
}
