// SPDX-License-Identifier: Apache-2.0
import Glibc
import NIOCore
import NIOSSL

/// Why a certificate was rejected, in words for operators.
package struct CertificateError: Error, CustomStringConvertible {
  package let description: String

  init(_ description: String) { self.description = description }
}

/// Replaces NIOSSL's errors with a ``CertificateError`` if a certificate's dates are the cause.
/// NIOSSL reports only that verification failed.
final class RejectionExplainer: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  private let handler: NIOSSLHandler
  private let trustRoots: NIOSSLTrustRoots?

  init(_ handler: NIOSSLHandler, trustRoots: NIOSSLTrustRoots?) {
    self.handler = handler
    self.trustRoots = trustRoots
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    let explained: (any Error)? = reason(for: "\(error)").map(CertificateError.init)
    context.fireErrorCaught(explained ?? error)
  }

  private func reason(for error: String) -> String? {
    if error.contains("ALERT_CERTIFICATE_EXPIRED") {
      return "the server reports that this host's certificate (tls.certificateFile) has expired"
    }
    guard error.contains("CERTIFICATE_VERIFY_FAILED") else { return nil }
    let now = time(nil)
    if let certificate = handler.peerCertificate {
      if certificate.notValidAfter <= now { return "the server's certificate has expired" }
      if certificate.notValidBefore > now {
        return "the server's certificate is not valid yet; check this host's clock"
      }
    }
    guard case .certificates(let roots) = trustRoots else { return nil }
    let expired = roots.count { $0.notValidAfter <= now }
    if expired == 0 { return nil }
    return expired == roots.count
      ? "the CA certificate (tls.caFile) has expired"
      : "certificate verify failed, and a CA certificate in tls.caFile has expired"
  }
}
