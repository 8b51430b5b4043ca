// SPDX-License-Identifier: Apache-2.0

/// The value of `durability.replicas`.
enum ReplicaChoice: Sendable, Equatable {
  case all, inSync
  case count(Int)
}

extension Settings.Durability {
  var replicaChoice: ReplicaChoice {
    get { replicas.map { .count($0) } ?? (usesInSyncSet ? .inSync : .all) }
    set {
      usesInSyncSet = newValue == .inSync
      replicas = if case .count(let count) = newValue { count } else { nil }
    }
  }
}

extension Format where Value == ReplicaChoice {
  static func replicas(_ range: ClosedRange<Int>) -> Format {
    Format(
      "in-sync, all, or an integer from \(range.lowerBound) to \(range.upperBound)",
      type: "integer, all or in-sync",
      text: { choice in
        switch choice {
        case .all: "all"
        case .inSync: "in-sync"
        case .count(let count): "\(count)"
        }
      },
      parse: { text in
        switch text.lowercased() {
        case "all": .all
        case "in-sync": .inSync
        default: Int(text).flatMap { range.contains($0) ? .count($0) : nil }
        }
      })
  }
}
