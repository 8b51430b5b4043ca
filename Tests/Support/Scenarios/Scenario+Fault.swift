// SPDX-License-Identifier: Apache-2.0
import TestSupport

extension Scenario {
  /// A fault or an operation. It applies to the node that has the role when the round begins.
  package struct Fault: Sendable, CustomStringConvertible {
    package enum Kind: CaseIterable, Sendable {
      case killMaster
      /// The master's host stops responding, and its connections stay open.
      case silenceMaster
      /// A partition separates the master from the other servers, but not from the app host.
      case isolateMaster
      /// A partition separates only the app host from the master.
      case cutHost
      /// The master closes its clients' connections.
      case resetConnections
      case switchover
      case killReplica, silenceReplica
      /// A replica's host leaves the network, with its sentinels, and keeps running.
      case isolateReplica
      /// The replica looks healthy, but receives no writes.
      case lagReplica
      case killSentinel
      /// The slot with the shard's app keys migrates to the next shard. Some keys move
      /// immediately, and the rest after the round's other faults have ended.
      case openSlot

      /// Whether another node may replace the master without its consent.
      package var losesMaster: Bool {
        [.killMaster, .silenceMaster, .isolateMaster].contains(self)
      }
      package var impairsReplica: Bool {
        [.killReplica, .silenceReplica, .isolateReplica, .lagReplica].contains(self)
      }
      /// Whether the daemon can lose replies.
      var breaksConnections: Bool { losesMaster || self == .cutHost || self == .resetConnections }
      var stopsNode: Bool {
        [
          .killMaster, .silenceMaster, .killReplica, .silenceReplica, .isolateReplica,
          .killSentinel,
        ].contains(self)
      }

      /// The faults of a mode. The most common ones in production are listed several times.
      package static func weighted(for mode: Mode) -> [Kind] {
        let common: [Kind] = [
          .killMaster, .killMaster, .killMaster, .silenceMaster, .cutHost, .resetConnections,
          .killReplica, .silenceReplica, .lagReplica,
        ]
        let failovers: [Kind] = [.isolateMaster, .switchover, .switchover, .switchover]
        return switch mode {
        case .address: common
        case .sentinel: common + failovers + [.killSentinel]
        case .cluster: common + failovers + [.openSlot, .openSlot]
        }
      }
    }

    package let kind: Kind
    package let shard: Int
    /// Which of the live replicas, or which sentinel.
    package let index: Int
    /// The time from the start of the round.
    package let delayMilliseconds: Int64
    /// Nil if the node stays dead.
    package var durationMilliseconds: Int64?

    package var isPermanent: Bool { durationMilliseconds == nil }
    /// The shard that receives the slot of ``Kind/openSlot``.
    package var targetShard: Int { (shard + 1) % 3 }

    /// Turns most temporary silences of a replica into a partition.
    func varied(_ random: inout SeededGenerator) -> Self {
      guard kind == .silenceReplica, !isPermanent, !random.oneIn(3) else { return self }
      return Self(
        kind: .isolateReplica, shard: shard, index: index, delayMilliseconds: delayMilliseconds,
        durationMilliseconds: random.pick([1500, 6000, 8000]))
    }

    package var description: String {
      "\(kind) \(shard)\(kind.impairsReplica ? ".\(index)" : "") at \(delayMilliseconds) "
        + (durationMilliseconds.map { "for \($0)" } ?? "permanently")
    }
  }
}
