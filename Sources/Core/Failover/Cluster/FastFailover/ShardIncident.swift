// SPDX-License-Identifier: Apache-2.0

/// An uninterrupted fault of one master.
struct ShardIncident {
  enum Cause {
    /// The master refuses connections, or its host is silent.
    case gone
    /// It has restarted, and may have less data than a replica.
    case restart
    /// It rejects writes with `MISCONF`. Its replicas are still connected.
    case diskError
  }

  /// The maximum age of the replies of replicas and voters.
  private static let evidenceAgeMillisecondsMax: Int64 = 1000
  /// The interval at which that evidence is renewed.
  static let slowMilliseconds = evidenceAgeMillisecondsMax / 2
  /// If no failover was requested by this time, the reason is logged and checks slow down.
  static let explainMilliseconds: Int64 = 1500

  let cause: Cause
  /// The state that a replica must have reached; nil to use the master's last reply.
  var master: NodeIdentity?
  var since: Int64
  var silence: HostLossDetector?
  /// The replicas' current epoch, and when it was seen to change.
  var epoch: UInt64?
  var epochChangedAt = Int64.min / 2
  var requestCount = 0
  var requestedAt = Int64.min / 2
  var isExplained = false
  var isAccepted = false

  func topologySpacing(at now: Int64) -> Int64 {
    now - since < Self.explainMilliseconds
      ? ClusterProbes.promptSpacingMilliseconds : Self.slowMilliseconds
  }

  func isFresh(_ time: Int64?, at now: Int64) -> Bool {
    time ?? .min >= max(since, now - Self.evidenceAgeMillisecondsMax)
  }
}

/// Why no election may be forced for an incident.
struct ElectionObstacle: Error {
  let reason: String
  init(_ reason: String) { self.reason = reason }
}
