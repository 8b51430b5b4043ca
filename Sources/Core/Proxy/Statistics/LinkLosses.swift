// SPDX-License-Identifier: Apache-2.0
import Failover

/// Lost and failed connections to Redis since the start, by reason.
package struct LinkLosses: Sendable, Equatable {
  /// Why there is no connection.
  package enum Reason: Int, Sendable, CaseIterable {
    /// The other end closed it.
    case closed
    /// It was refused, or its address cannot be reached.
    case unreachable
    /// No answer came in time.
    case silent
    /// The node is not a master.
    case demoted
    /// Another process answers at the address.
    case restarted
    /// The node loads its data, runs a script, or has too many clients.
    case busy
    /// The node rejects the user or password.
    case credentials
    /// The TLS handshake failed.
    case tls
  }

  private var counts = [UInt64](repeating: 0, count: Reason.allCases.count)

  /// No losses yet.
  package init() {}

  /// The connections lost for this reason.
  package subscript(_ reason: Reason) -> UInt64 { counts[reason.rawValue] }

  mutating func add(_ event: LinkEvent) {
    guard let reason = Self.reason(event) else { return }
    counts[reason.rawValue] += 1
  }

  private static func reason(_ event: LinkEvent) -> Reason? {
    switch event {
    case .closed: .closed
    case .connectFailed: .unreachable
    case .timedOut: .silent
    case .readOnly, .notMaster: .demoted
    case .runIDChanged: .restarted
    case .loading, .busy: .busy
    case .authenticationFailed: .credentials
    case .tlsFailed: .tls
    // These events end no connection.
    case .ready, .stoodStill, .wasQuiet: nil
    }
  }

  /// Adds another worker's losses.
  static func += (left: inout LinkLosses, right: LinkLosses) {
    for reason in left.counts.indices { left.counts[reason] += right.counts[reason] }
  }
}
