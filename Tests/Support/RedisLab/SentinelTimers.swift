// SPDX-License-Identifier: Apache-2.0
import RESP

/// The two Sentinel timers that decide how long a topology takes to converge. A sentinel demotes a
/// replaced master at the first `INFO` poll after four publish periods: up to 18 s by default.
package struct SentinelTimers: Equatable, Sendable {
  package var infoMilliseconds: Int64
  package var publishMilliseconds: Int64

  /// Long enough for a failover to complete on a busy machine.
  package static let short = SentinelTimers(infoMilliseconds: 1000, publishMilliseconds: 500)

  /// Only for use between failovers. With these timers, a sentinel would demote a promoted replica
  /// before the leader had announced it.
  static let converging = SentinelTimers(infoMilliseconds: 250, publishMilliseconds: 200)
}

extension Node {
  /// This sentinel's timers, or nil if it has no `SENTINEL DEBUG` command (Redis 6.2).
  package func timers() async throws -> SentinelTimers? {
    let fields = try await query(["SENTINEL", "DEBUG"]).dictionary
    guard let info = fields?["INFO-PERIOD"]?.integerValue,
      let publish = fields?["PUBLISH-PERIOD"]?.integerValue
    else { return nil }
    return SentinelTimers(infoMilliseconds: info, publishMilliseconds: publish)
  }

  /// Changes this sentinel's timers until it restarts. Does nothing on Redis 6.2.
  package func setTimers(_ timers: SentinelTimers) async throws {
    let reply = try await query([
      "SENTINEL", "DEBUG", "info-period", "\(timers.infoMilliseconds)",
      "publish-period", "\(timers.publishMilliseconds)",
    ])
    guard reply == .simple("OK") || "\(reply)".contains("Unknown subcommand") else {
      throw LabError.failed("\(self): SENTINEL DEBUG: \(reply)")
    }
  }
}

/// Shortens the sentinels' timers while a topology converges and restores them afterwards, so that
/// faults and failovers still run with the timers that the test chose.
actor ConvergenceTimers {
  private let topology: Topology
  private var saved: [(sentinel: Node, timers: SentinelTimers)]?

  init(_ topology: Topology) { self.topology = topology }

  /// Shortens the timers if no failover is pending, and restores them if one is.
  func update() async throws {
    guard (try? await isBetweenFailovers()) == true else { return await restore() }
    guard saved == nil else { return }
    saved = []
    for sentinel in topology.sentinels where sentinel.isAnswering {
      guard let timers = try await sentinel.timers() else { continue }
      saved?.append((sentinel, timers))
      try await sentinel.setTimers(.converging)
    }
  }

  func restore() async {
    for (sentinel, timers) in saved ?? [] { try? await sentinel.setTimers(timers) }
    saved = nil
  }

  /// Whether all sentinels name the same healthy master and none of them leads a failover.
  private func isBetweenFailovers() async throws -> Bool {
    var ports: Set<Int64?> = []
    for sentinel in topology.sentinels where sentinel.isAnswering {
      let reply = try await sentinel.query(["SENTINEL", "MASTER", topology.options.masterName])
      guard let fields = reply.dictionary, fields["flags"]?.text == "master" else { return false }
      ports.insert(fields["port"]?.integerValue)
    }
    guard ports.count == 1, case let port?? = ports.first,
      let master = topology.node(port: Int(port)), master.isAnswering
    else { return false }
    return try await topology.role(of: master)[0].text == "master"
  }
}
