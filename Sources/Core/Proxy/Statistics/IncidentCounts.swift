// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// How many sessions have ended and how many requests were refused, by namespace and cause.
package struct IncidentCounts: Sendable, Equatable {
  /// Clients choose their namespaces, so further ones share the name ``others``.
  static let namespacesMax = 100
  static let others = "(others)"

  private var counts: [String: [SessionIncident.Kind: UInt64]] = [:]

  package init() {}

  package var namespaces: [String] { counts.keys.sorted() }

  package subscript(namespace: String, kind: SessionIncident.Kind) -> UInt64 {
    counts[namespace]?[kind] ?? 0
  }

  package mutating func add(_ incident: SessionIncident) {
    let name = incident.namespace.text
    let hasRoom = counts[name] != nil || counts.count < Self.namespacesMax
    add(UInt64(incident.count), incident.kind, to: hasRoom ? name : Self.others)
  }

  private mutating func add(_ count: UInt64, _ kind: SessionIncident.Kind, to namespace: String) {
    // The number comes from Redis' replies, and may be anything.
    counts[namespace, default: [:]][kind] = self[namespace, kind].addingClamped(count)
  }

  /// Adds another worker's counts. Moving those to ``others`` would make a counter decrease.
  static func += (left: inout IncidentCounts, right: IncidentCounts) {
    for (namespace, kinds) in right.counts {
      for (kind, count) in kinds { left.add(count, kind, to: namespace) }
    }
  }
}
