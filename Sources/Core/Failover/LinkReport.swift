// SPDX-License-Identifier: Apache-2.0

/// What a worker observed on a connection to the master.
package enum LinkEvent: Hashable, Sendable {
  /// A link connected, authenticated and verified `ROLE`.
  case ready
  /// An established link was closed by the peer or reset.
  case closed
  /// Connecting failed (refused, unreachable, no address).
  case connectFailed
  /// Connecting, or a command, took longer than its timeout.
  case timedOut
  /// A command was answered with READONLY (or UNBLOCKED, after a demotion).
  case readOnly
  /// `ROLE` on a new link returned this role instead of master.
  case notMaster(role: String)
  /// A command was answered with LOADING.
  case loading
  /// A command was answered with BUSY, or the node is at its client limit.
  case busy
  /// A new link found a different run_id, so the process was restarted.
  case runIDChanged(String)
  /// Authentication failed (NOAUTH, WRONGPASS, NOPERM) with this message.
  case authenticationFailed(String)
  /// TLS failed for this reason.
  case tlsFailed(String)
  /// The worker was stalled (a stopped process, an overloaded host) and may have missed a failover.
  /// It repeats the report until it gets a newer view.
  case stoodStill(isRepeated: Bool)

  /// The worker's event loop did not run for a while: it was idle or briefly stalled. It asks for a
  /// view that includes everything the sentinels have sent so far.
  case wasQuiet

  /// A thread that runs later than this counts as stalled. Busy hosts cause shorter delays.
  package static let standstillMilliseconds: Int64 = 500
  /// The idle time after which a worker reports ``wasQuiet``. A failover takes longer than this
  /// from its announcement to the promotion.
  package static let quietMilliseconds: Int64 = 120
}

/// A link event with the generation that the link belonged to.
package struct LinkReport: Hashable, Sendable {
  /// The generation of the link; reports of older generations are ignored.
  package var generation: UInt64
  /// What was seen.
  package var event: LinkEvent
  /// What the worker asks for. These are not events, because a new case in ``LinkEvent`` would
  /// break exhaustive switches.
  package private(set) var request: Request?

  package enum Request: Hashable, Sendable {
    /// Writes wait for a replica, so the view of the replicas may be outdated.
    case replicas
    /// No replica renews the write lease, so the sentinels must confirm the master.
    case confirmation
  }

  package init(generation: UInt64, request: Request) {
    self.init(generation: generation, event: .ready)
    self.request = request
  }

  /// Creates a report.
  package init(generation: UInt64, event: LinkEvent) {
    self.generation = generation
    self.event = event
  }
}
