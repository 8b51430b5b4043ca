// SPDX-License-Identifier: Apache-2.0

/// Lengthens the timeout of TLS handshakes that keep failing.
///
/// A handshake costs the server milliseconds of CPU time, even if the client has given up. If all
/// hosts reconnect together and retry at a fixed timeout, the server works only on abandoned ones.
package enum HandshakeBackoff {
  /// The timeout stops growing after this many failures.
  package static let failureCountMax = 3

  /// Doubles `milliseconds` for each consecutive failure.
  package static func timeout(_ milliseconds: Int64, failureCount: Int) -> Int64 {
    milliseconds << Int64(min(failureCount, failureCountMax))
  }
}
