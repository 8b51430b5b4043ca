// SPDX-License-Identifier: Apache-2.0
import NIOCore
import NIOSSL
import Synchronization

/// Sets up TLS on a connection to Redis or a sentinel.
package enum TLSClient {
  /// Adds the handlers that encrypt a channel and verify the server. Call it on the channel's event
  /// loop. A rejected certificate is reported as a ``CertificateError`` if the reason is known.
  ///
  /// - Parameters:
  ///   - host: The name or IP address being connected to.
  ///   - serverName: The name or IP address that the certificate must have instead of `host`.
  package static func addHandlers(
    to channel: any Channel, context: NIOSSLContext, host: String, serverName: String?
  ) throws {
    let identity = ServerIdentity(serverName ?? host)
    let handler: NIOSSLClientHandler
    // Without a name, NIOSSL compares the certificate with the address that it is connected to.
    let isSupported = identity.isPlainName || serverName == nil && identity.indication == nil
    if isSupported || context.configuration.certificateVerification != .fullVerification {
      handler = try NIOSSLClientHandler(context: context, serverHostname: identity.indication)
    } else {
      // NIOSSL still verifies the chain, and sends no data until the callback has succeeded.
      handler = try ._makeSSLClientHandler(
        context: withoutNameCheck(context), serverHostname: identity.indication
      ) { certificate, channel in
        channel.eventLoop.makeCompletedFuture { try identity.verify(certificate) }
      }
    }
    try channel.pipeline.syncOperations.addHandlers(
      handler, RejectionExplainer(handler, trustRoots: context.configuration.trustRoots))
  }

  /// The name to send in SNI; nil for an IP address.
  package static func indication(for name: String) -> String? { ServerIdentity(name).indication }

  /// Creating a context parses every CA certificate, so the latest ones are kept. Redis and the
  /// sentinels have one each.
  private static let derived = Mutex<[(source: NIOSSLContext, copy: NIOSSLContext)]>([])
  private static let derivedMax = 4

  private static func withoutNameCheck(_ context: NIOSSLContext) throws -> NIOSSLContext {
    try derived.withLock { derived in
      if let known = derived.first(where: { $0.source === context }) { return known.copy }
      var configuration = context.configuration
      configuration.certificateVerification = .noHostnameVerification
      let copy = try NIOSSLContext(configuration: configuration)
      derived = derived.suffix(derivedMax - 1) + [(context, copy)]
      return copy
    }
  }
}
