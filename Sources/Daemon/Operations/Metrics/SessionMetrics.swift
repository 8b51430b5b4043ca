// SPDX-License-Identifier: Apache-2.0
import Gateway
import Proxy
import Sessions

extension Metric {
  private static func samples(_ counts: IncidentCounts, ofRefusals: Bool) -> [Sample] {
    let kinds = SessionIncident.Kind.allCases.filter { $0.isRefusal == ofRefusals }
    return counts.namespaces.flatMap { name in
      kinds.map { Sample(counts[name, $0], ("namespace", name), ("reason", $0.rawValue)) }
    }
  }

  static let sessions: [Metric] = [
    Metric(
      name: "holdfast_sessions_created_total", kind: .counter,
      help: "Sessions created through this host."
    ) { $0.traffic.map { [Sample($0.sessionsCreated)] } },
    Metric(
      name: "holdfast_sessions_destroyed_total", kind: .counter,
      help: "Sessions destroyed or revoked through this host."
    ) { $0.traffic.map { [Sample($0.sessionsDestroyed)] } },
    Metric(
      name: "holdfast_logins_total", kind: .counter,
      help: "Login attempts recorded with SESSION.LOGIN through this host."
    ) {
      $0.traffic.map {
        [
          Sample($0.logins.good, ("outcome", "ok")), Sample($0.logins.failed, ("outcome", "fail")),
        ]
      }
    },
    Metric(
      name: "holdfast_locks_total", kind: .counter, help: "Lock requests by outcome."
    ) { snapshot in
      let (granted, counts) = (snapshot.locks.granted, snapshot.counts)
      return [
        ("granted", granted), ("busy", counts.busyLocks), ("nomaster", counts.locksWithoutMaster),
      ].map { Sample($1, ("outcome", $0)) }
    },
    Metric(
      name: "holdfast_sessions_busy_total", kind: .counter,
      help: "Requests refused because of another request: an expired wait for the lock, a "
        + "conflicting change, or a new ID."
    ) { samples($0.counts.incidents, ofRefusals: true) },
    Metric(
      name: "holdfast_sessions_ended_total", kind: .counter,
      help: "Sessions that a command through this host has ended. Expiry is not counted."
    ) { samples($0.counts.incidents, ofRefusals: false) },
    .counter(
      "holdfast_locks_handed_over_total",
      "Locks passed directly to a waiting client on this host when released."
    ) { $0.locks.handedOver },
    .counter(
      "holdfast_locks_freed_by_death_total", "Locks released because the holder's process exited."
    ) { $0.locks.freedByDeath },
    Metric(
      name: "holdfast_lock_wait_duration_seconds", kind: .histogram,
      help: "Time that successful lock requests waited."
    ) { waits($0.locks.waits, ("", "")) },
    Metric(
      name: "holdfast_sessions_active", kind: .gauge, help: "Live sessions across all hosts."
    ) { $0.activeSessions.map { [Sample($0)] } },
    Metric(
      name: "holdfast_largest_user_sessions", kind: .gauge,
      help: "Largest session count of any user; 0 if all have fewer than 100."
    ) { $0.largestUserSessions.map { [Sample($0)] } },
    Metric(
      name: "holdfast_keys_without_ttl", kind: .gauge,
      help: "Session keys without a TTL, as of the last hourly scan."
    ) { $0.keysWithoutTTL.map { [Sample($0)] } },
  ]
}
