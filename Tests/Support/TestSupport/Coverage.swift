// SPDX-License-Identifier: Apache-2.0
import Testing

/// Counts the outcomes that a randomized test has reached, so that the test fails when its
/// generator stops exercising the code that it is meant to check.
package struct Coverage: Sendable, Equatable, CustomStringConvertible {
  private var counts: [String: Int] = [:]

  package init() {}

  package subscript(outcome: String) -> Int { counts[outcome] ?? 0 }

  package mutating func count(_ outcome: String) { counts[outcome, default: 0] += 1 }

  package mutating func count(_ outcome: String, times: some BinaryInteger) {
    if times > 0 { counts[outcome, default: 0] += Int(times) }
  }

  /// Counts an enum value under the name of its case, whatever its associated values are.
  package mutating func count(caseOf value: Any) {
    count(Mirror(reflecting: value).children.first?.label ?? "\(value)")
  }

  package static func += (left: inout Coverage, right: Coverage) {
    left.counts.merge(right.counts, uniquingKeysWith: +)
  }

  package var description: String {
    counts.sorted { $0.key < $1.key }.map { "\($0.key) \($0.value)" }.joined(separator: ", ")
  }

  /// Prints the counts and records an issue unless each of `outcomes` was reached. A single
  /// replayed seed is not expected to reach them all.
  package func expectReached(
    _ outcomes: [String], by name: String, sourceLocation: SourceLocation = #_sourceLocation
  ) {
    print("\(name) reached: \(self)")
    guard TestRun.seed == nil else { return }
    let missing = outcomes.filter { self[$0] == 0 }
    #expect(missing.isEmpty, "\(name) never reached \(missing)", sourceLocation: sourceLocation)
  }
}
