// SPDX-License-Identifier: Apache-2.0
import Failover

extension Format where Value == ReplicaChoice {
  static func replicas(_ range: ClosedRange<Int>) -> Format {
    Format(
      "in-sync, connected, all, or an integer from \(range.lowerBound) to \(range.upperBound)",
      type: "integer, all, connected or in-sync", text: { $0.description },
      parse: { text in
        [.all, .inSync, .connected].first { $0.description == text.lowercased() }
          ?? Int(text).flatMap { range.contains($0) ? .count($0) : nil }
      })
  }
}

extension Format where Value == Int? {
  /// An integer, or `auto` for nil.
  static func automatic(or range: ClosedRange<Int>) -> Format {
    Format(
      "auto, or an integer from \(range.lowerBound) to \(range.upperBound)",
      type: "integer or auto", text: { $0.map { "\($0)" } ?? "auto" },
      parse: { text in
        if text.lowercased() == "auto" { return .some(nil) }
        guard let count = Int(text), range.contains(count) else { return .none }
        return .some(count)
      })
  }
}
