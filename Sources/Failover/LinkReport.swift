// SPDX-License-Identifier: Apache-2.0

/// What a shard saw on a link to the master. Each one but `ready` makes the node suspect.
public enum LinkEvent: Hashable, Sendable {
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
  /// `ROLE` on a new link did not say master; the role it said.
  case notMaster(role: String)
  /// A command was answered with LOADING.
  case loading
  /// A command was answered with BUSY, or the node is at its client limit.
  case busy
  /// A new link found another run_id than the generation's: the process was restarted.
  case runIDChanged(String)
  /// AUTH failed, or the node asks for it (NOAUTH, WRONGPASS, NOPERM); the node's message.
  case authenticationFailed(String)
  /// TLS with the node ended with an error; in words.
  case tlsFailed(String)
  /// The shard's own thread got no time (a stopped process, an overloaded host), and may have
  /// missed a failover. Repeated until the shard gets a view that was made after that.
  case stoodStill(isRepeated: Bool)

  /// The shard's thread had no turn for a while. Either nothing happened, or it stood still for too
  /// short a time to be sure. It wants to know all that sentinels have said by now.
  case wasQuiet

  /// A thread whose turn comes later than this has stood still. Shorter delays are usual on a busy
  /// host.
  public static let standstillMilliseconds: Int64 = 500
  /// After so long without a turn a shard asks. From its announcement to the promotion a failover
  /// takes longer.
  public static let quietMilliseconds: Int64 = 120
}

/// A link event with the generation that the link belonged to.
public struct LinkReport: Hashable, Sendable {
  /// The generation of the link; reports of older generations are ignored.
  public var generation: UInt64
  /// What was seen.
  public var event: LinkEvent

  /// Makes a report.
  public init(generation: UInt64, event: LinkEvent) {
    self.generation = generation
    self.event = event
  }
}
