// SPDX-License-Identifier: Apache-2.0
import Platform
import Sessions

#if canImport(Glibc)
  import Glibc
#endif

/// The system's random source or a replacement. It is a concrete type so that the compiler can
/// specialize its users.
package struct RandomSource: RandomNumberGenerator {
  private var system = SystemRandomNumberGenerator()
  private var other: (any RandomNumberGenerator)?

  /// Uses the system's source, or `other`.
  package init(_ other: (any RandomNumberGenerator)? = nil) { self.other = other }

  /// The next number.
  package mutating func next() -> UInt64 { other?.next() ?? system.next() }
}

/// What a worker needs from its host. Everything is injected, so that a run is reproducible.
package struct HostServices {
  /// Whether another connection would take a file descriptor that a failover needs.
  package var lacksDescriptors: () -> Bool = { false }
  /// The source of session ids, nonces and jitter.
  package var random = RandomSource()
  /// The time of day, in microseconds since 1970: `TIME` answers with it.
  package var wallClockMicroseconds: () -> Int64 = { HostClock.wallMicroseconds }
  /// A client's supplementary groups, asked of the kernel when a rule depends on them.
  package var groupsOf: (ClientID) -> [UInt32] = { _ in [] }
  /// Whether a client holds a session lock or a driver's lock. Such a client is never idle.
  package var holdsLock: (ClientID) -> Bool = { _ in false }
  /// Returns the id for a new client. All workers share one sequence, as one Redis would.
  package var nextClientNumber: () -> Int64
  /// The statistics of all workers of the host, given those of this worker.
  package var statistics: (WorkerStatistics) -> WorkerStatistics = { $0 }
  /// Gives access to the limit on password guesses, which are counted for the whole host.
  package var withGuessLimit: ((inout GuessLimit) -> GuessLimit.Verdict) -> GuessLimit.Verdict
  /// What `INFO` says of the daemon's process.
  package var processFacts: () -> ProcessFacts = { ProcessFacts() }
  /// The last failovers and outages, for `HOLDFAST.FAILOVERS`.
  package var reports = FailoverReports()
  /// Whether the host calls `revocationSaved` after each ``Action/deny(_:)``. If so, the reply to a
  /// pending revocation waits for that call.
  package var acknowledgesRevocations = false
  /// Receives each logout, so that the host can repeat it if Redis loses data.
  package var rememberLogout: (PendingRevocation, _ isExplicit: Bool) -> Void = { _, _ in }

  /// The services of a host with one worker.
  package init() {
    var number: Int64 = 0
    nextClientNumber = {
      number += 1
      return number
    }
    var guesses = GuessLimit()
    withGuessLimit = { $0(&guesses) }
  }
}
