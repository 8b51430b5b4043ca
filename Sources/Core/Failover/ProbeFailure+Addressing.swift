// SPDX-License-Identifier: Apache-2.0

extension ProbeFailure {
  /// Added to the reason why a master is unavailable, if the servers can reach it but this host
  /// never has.
  static let addressingHint =
    "this host has never reached that announced address (behind NAT, set redis.addressMap)"

  /// Whether no server answered at all.
  package var isConnectionFailure: Bool {
    switch self {
    case .refused, .unreachable, .timedOut: true
    case .tls, .authentication, .busy, .malformed: false
    }
  }
}
