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

  /// After this much silence, the other servers are asked.
  var suspicionMilliseconds: Int64 { limitMilliseconds / 4 }
  /// The interval at which they are asked again.
  var queryMilliseconds: Int64 { limitMilliseconds / 5 }
  /// After this much silence without a failover, the reason is logged.
  var explainMilliseconds: Int64 { limitMilliseconds + 1500 }
  /// After this much silence, the decision is left to the servers.
  var incidentMilliseconds: Int64 { limitMilliseconds + 3500 }
  /// A timer that is later than this was stalled, and the silence is measured again.
  var stallMilliseconds: Int64 { limitMilliseconds / 3 }

  /// How long a confirmation allows writes to be acknowledged, counted from its request. It must
  /// end before another host can replace the master.
  package var writeLeaseMilliseconds: Int64 { limitMilliseconds * 2 / 3 }
  /// How often the write lease is renewed while writes flow.
  package var leaseRenewalMilliseconds: Int64 { limitMilliseconds / 3 }
}
