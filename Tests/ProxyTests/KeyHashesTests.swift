// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Proxy

@Suite struct KeyHashesTests {
  private static let all: [KeyHashes] = [.none, [1], [2], [1, 2], [3, 4], .any]

  /// Beside plain sets, in which `any` is a set with everything.
  @Test func overlapAndUnionMatchSetSemantics() {
    func set(_ hashes: KeyHashes) -> Set<Int> {
      switch hashes {
      case .none: []
      case .one(let hash): [hash]
      case .several(let hashes): hashes
      case .any: Set(0...9)
      }
    }
    for left in Self.all {
      for right in Self.all {
        #expect(left.mayTouch(right) == !set(left).isDisjoint(with: set(right)), "\(left) \(right)")
        var union = left
        union.formUnion(right)
        #expect(set(union) == set(left).union(set(right)), "\(left) \(right)")
      }
    }
  }

  @Test func aKeyThatIsNamedTwiceIsOneKey() {
    #expect(([5, 5] as KeyHashes) == .one(5))
    #expect(([5, 6] as KeyHashes) == .several([5, 6]))
  }
}
