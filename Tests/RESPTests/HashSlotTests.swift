// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing

@Suite struct HashSlotTests {
  /// The expected values are the replies of `CLUSTER KEYSLOT`.
  @Test(arguments: [("", 0), ("123456789", 12_739), ("foo", 12_182), ("{foo}:bar", 12_182)])
  func matchesRedis(key: String, slot: Int) {
    #expect(HashSlot(key: key.utf8).index == slot)
  }

  @Test(
    arguments: [
      ("a{b}{c}", "b"), ("a{{b}}", "{b"), ("}{b}", "b"), ("a{}{b}", nil), ("a{b", nil), ("a}", nil),
    ] as [(String, String?)])
  func findsTheHashTag(key: String, tag: String?) {
    let found = Array(key.utf8).withUnsafeBytes {
      HashSlot.hashTag(of: $0).map { String(decoding: $0, as: UTF8.self) }
    }
    #expect(found == tag)
  }

  @Test func everySlotHasATag() {
    let slots = (-1...HashSlot.count).compactMap(HashSlot.init(index:))
    #expect(slots.count == HashSlot.count)
    #expect(slots.allSatisfy { HashSlot(key: "a:{\($0.tag)}:b".utf8) == $0 })
  }
}
