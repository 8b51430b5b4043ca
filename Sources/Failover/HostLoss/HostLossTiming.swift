// SPDX-License-Identifier: Apache-2.0

/// The times that follow from `failover.hostLossMilliseconds`.
package struct HostLossTiming: Sendable, Equatable {
  /// Also the minimum: a shorter silence leaves the replicas too little time to reconnect.
  package static let recommendedMilliseconds: Int64 = 600

  /// After this much silence, the master may be replaced.
  package let limitMilliseconds: Int64

  /// Returns nil for 0, which turns host loss detection off.
  package init?(limitMilliseconds: Int64) {
    guard limitMilliseconds > 0 else { return nil }
    self.limitMilliseconds = limitMilliseconds
  }

  /// How long a confirmation allows writes to be acknowledged, counted from its request. It must
  /// end before another host can replace the master.
  package var writeLeaseMilliseconds: Int64 { limitMilliseconds * 2 / 3 }
  /// How often the write lease is renewed while writes flow.
  package var leaseRenewalMilliseconds: Int64 { limitMilliseconds / 3 }
}
