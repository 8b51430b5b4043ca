// SPDX-License-Identifier: Apache-2.0

/// The listener through which a client connected.
package enum Entrance: Sendable, CaseIterable {
  /// The Unix-domain socket.
  case socket
  /// The TCP listener.
  case tcp
  /// The daemon itself.
  case inside
}
