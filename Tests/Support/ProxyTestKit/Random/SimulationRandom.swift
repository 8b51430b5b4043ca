// SPDX-License-Identifier: Apache-2.0
import TestSupport

/// A seeded source of a simulation's random choices, so that a failure can be reproduced.
package struct SimulationRandom: RandomNumberGenerator {
  private var generator: SeededGenerator

  package init(state: UInt64) { generator = SeededGenerator(seed: state) }

  package mutating func next() -> UInt64 { generator.next() }

  package mutating func chance(_ percent: Double) -> Bool {
    Double.random(in: 0..<100, using: &self) < percent
  }

  package mutating func pick<Element>(_ elements: [Element]) -> Element {
    elements[Int.random(in: 0..<elements.count, using: &self)]
  }

  package mutating func number(_ range: ClosedRange<Int>) -> Int {
    Int.random(in: range, using: &self)
  }
}
