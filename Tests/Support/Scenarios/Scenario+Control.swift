// SPDX-License-Identifier: Apache-2.0
import Doctor

extension Scenario {
  /// An event that passes with the recommended setup, and must fail without one of its features.
  package struct Control: Sendable, CustomStringConvertible {
    /// One control for each recommended feature of each topology.
    package static let all = [Mode.sentinel, .cluster].flatMap { mode in
      // A cluster's writes never wait long for a replica that has stopped, so the host lab has the
      // control with one that is merely slow.
      Feature.recommended(for: mode.kind).filter { $0 != .slowNodes || mode == .sentinel }.map {
        Control(mode: mode, feature: $0)
      }
    }

    let mode: Mode
    let feature: Feature

    /// The event without the feature. Host loss detection requires fast failover.
    package var scenario: Scenario {
      makeScenario(without: feature == .fastFailover ? [feature, .hostLoss] : [feature])
    }

    /// The same event with the feature.
    package var baseline: Scenario { makeScenario(without: []) }

    private func makeScenario(without omitted: [Feature]) -> Scenario {
      let event: Event =
        switch feature {
        case .fastFailover, .repointing: .crash
        case .hostLoss, .exactlyOnce: .hostLoss
        case .slowNodes: .replicaLag
        case .durability: .crashDuringLag
        }
      // Replicated writes wait for Sentinel's announcement, which hides what repointing saves.
      let hiding: [Feature] = feature == .repointing ? [.durability] : []
      // With this seed, a non-idempotent write is in flight when the host is lost.
      let offset: UInt64 = mode == .sentinel ? 2 : 1
      let seed = Scenario.firstEventSeed + (feature == .exactlyOnce ? offset : 0)
      return Scenario(event, mode: mode, seed: seed, without: omitted + hiding)
    }

    /// The rule that the run must break. Nil if the feature only shortens a pause that is within
    /// the limit anyway.
    package var brokenRule: Finding.Rule? {
      switch feature {
      case .fastFailover, .hostLoss: .longPause
      case .durability: .lostWrite
      case .exactlyOnce: .forbiddenError
      case .repointing, .slowNodes: nil
      }
    }

    package var description: String { "\(mode) without \(feature)" }
  }
}
