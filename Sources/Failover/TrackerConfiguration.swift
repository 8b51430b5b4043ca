// SPDX-License-Identifier: Apache-2.0

/// Whether a promoted replica is used before a sentinel names it.
///
/// It saves about a second of each failover. If the leading sentinel dies within that second, the
/// others may name the old master further on, and what was written meanwhile is lost.
public enum EarlyCutOver: String, Sendable, CaseIterable {
  /// The word of a second sentinel is always waited for.
  case never
  /// Only where a quorum took the old master for down.
  case crash
  /// Also in a failover that was commanded.
  case always

  /// Whether a promotion is followed that only its leader knows of.
  func follows(isForced: Bool) -> Bool {
    switch self {
    case .never: false
    case .crash: !isForced
    case .always: true
    }
  }
}

/// Whether to trigger a failover before Sentinel's `down-after-milliseconds` expires.
public enum Haste: String, Sendable, CaseIterable {
  /// Leave failure detection to Sentinel.
  case never
  /// When the master's host refuses connections, which proves that the process is gone.
  case refused
}

/// What becomes of requests while no failover can come: too few sentinels, say, or no replica.
public enum WhenHopeless: String, Sendable, CaseIterable {
  /// They wait as long as any other request does: somebody may be mending it.
  case wait
  /// They fail at once, with the reason.
  case fail
}

/// What a `MasterTracker` starts from. Times are in milliseconds.
public struct TrackerConfiguration: Sendable {
  /// The name under which the sentinels monitor the master.
  public var masterName: String
  /// The first sentinels to ask; never dropped.
  public var seeds: [NodeAddress]
  /// Sentinels watched at most, seeds included (seeds are always watched).
  public var sentinelsMax = 32
  /// Between polls of a sentinel while all is well.
  public var pollMilliseconds: Int64 = 4500
  /// Between probes of the master while all is well.
  public var probeMilliseconds: Int64 = 1500
  /// Between questions to a node that is awaited or suspect, or to a sentinel that is not heard.
  public var urgentProbeMilliseconds: Int64 = 100
  /// How long polling stays urgent after an event.
  public var urgentMilliseconds: Int64 = 3000
  /// How long a majority must agree on a lower epoch, over two polls, before it is believed.
  public var resetMilliseconds: Int64 = 3000
  /// What follows from "no failover can come".
  public var whenHopeless = WhenHopeless.fail
  /// How long "no failover can come" must hold before it is said.
  public var hopelessAfterMilliseconds: Int64 = 1500
  /// At the start, how long to wait for other sentinels after the first answer.
  public var settleMilliseconds: Int64 = 200
  /// A silent sentinel may have moved after this: an address that others list for it is tried.
  public var movedMilliseconds: Int64 = 30_000
  /// A discovered sentinel that answers nobody and that nobody lists is forgotten after this.
  public var forgetMilliseconds: Int64 = 60_000
  /// Whether a promoted replica is used before a sentinel names it.
  public var earlyCutOver = EarlyCutOver.always
  /// How long such a replica takes writes before a majority of the sentinels names it. A leader
  /// asks the replica once a second, and then tells the others.
  public var provisionalMilliseconds = Self.usualProvisionalMilliseconds
  /// The default of ``provisionalMilliseconds``.
  public static let usualProvisionalMilliseconds: Int64 = 1200
  /// Whether Sentinel is told to replace a master that is certainly dead.
  public var haste = Haste.never
  /// How much later than others this host does so: all of them see the same crash.
  public var hasteDelayMilliseconds: Int64 = 0
  /// How long requests wait for a master.
  public var waitMilliseconds: Int64 = 15_000
  /// How long a failover's leader that cannot be reached is waited for, however short requests
  /// wait: it may promote its replica all the same, and writes to the old master are lost then.
  var leaderTimeoutMilliseconds: Int64 { max(waitMilliseconds, 15_000) }

  /// The defaults, for this master and these seeds.
  public init(masterName: String, seeds: [NodeAddress]) {
    self.masterName = masterName
    self.seeds = seeds
  }
}
