// SPDX-License-Identifier: Apache-2.0

/// How far a server's clock is ahead of this host's.
package struct ClockOffset: Sendable, Equatable {
  /// A range, because the server read its clock sometime between the request and the reply.
  let milliseconds: ClosedRange<Int64>

  /// All times are in milliseconds since 1970; `asked` and `answered` are this host's.
  package init(server: Int64, asked: Int64, answered: Int64) {
    milliseconds = server - max(asked, answered)...server - min(asked, answered)
  }

  /// The smallest amount by which this clock can be ahead of this host's; negative if it is behind.
  package var leadMilliseconds: Int64 { lead(over: ClockOffset(server: 0, asked: 0, answered: 0)) }

  /// The smallest amount by which this clock can be ahead of the other; negative if it is behind.
  func lead(over other: ClockOffset) -> Int64 {
    max(0, milliseconds.lowerBound - other.milliseconds.upperBound)
      + min(0, milliseconds.upperBound - other.milliseconds.lowerBound)
  }
}

/// Conditions under which a switchover loses data although no replica lags.
package enum SwitchoverChecks {
  private static let skewMillisecondsMax: Int64 = 5000

  /// Expiry times are absolute, so a promotion moves all of them by the clocks' difference.
  package static func clockProblem(
    of replica: NodeAddress, _ clock: ClockOffset, master: ClockOffset
  ) -> String? {
    let lead = clock.lead(over: master)
    guard abs(lead) > skewMillisecondsMax else { return nil }
    return "the clock of replica \(replica) is \(abs(lead) / 1000) s "
      + "\(lead > 0 ? "ahead of" : "behind") the master's, so sessions and locks would expire "
      + "\(lead > 0 ? "early" : "late"); synchronize the clocks"
  }

  /// In-sync writes do not wait for a replica whose link is down, but Sentinel could still select
  /// it by an older record.
  ///
  /// - Parameter linkStatus: The replica's own, current `master_link_status`.
  package static func linkProblem(of replica: ReplicaRecord, linkStatus: String?) -> String? {
    guard replica.isLinkedToMaster, linkStatus == "down" else { return nil }
    return "Sentinel has not yet seen that \(replica.address) stopped replicating"
  }

  /// Reports a replica that replicates through another replica. In-sync writes do not wait for it,
  /// so it may lack some.
  package static func chainProblem(
    of replica: NodeIdentity, at address: NodeAddress, among replicas: [ReplicaRecord],
    master: (address: NodeAddress, identity: NodeIdentity)
  ) -> String? {
    let others: [NodeAddress] = replicas.addresses(besides: address)
    return replica.isChained(to: master.identity, at: master.address, besides: others)
      ? "\(address) replicates through another replica" : nil
  }

  /// - Parameter replicas: The sentinel's current reply to `SENTINEL REPLICAS`.
  package static func roleProblem(at sentinel: NodeAddress, replicas: [ReplicaRecord]) -> String? {
    // A node that is down keeps its last role.
    let former = replicas.first {
      $0.isReportedAsMaster && $0.priority > 0 && !$0.flags.contains(.subjectivelyDown)
    }
    return former.map {
      "sentinel \(sentinel) has not yet seen \($0.address) as a replica, and could demote it right "
        + "after its promotion"
    }
  }
}
