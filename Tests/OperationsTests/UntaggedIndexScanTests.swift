// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing

@testable import Operations

struct UntaggedIndexScanTests {
  /// Scans an endless keyspace whose only match is returned at this cursor.
  private func finds(_ key: String, entry: String = "k0:cart", at cursor: Int = 3) async -> Bool {
    await UntaggedIndexScan(prefix: "app:").run { (words: [String]) -> RESPValue? in
      if words[0] == "ZRANGE" { return RESPValue.array([.text(entry)]) }
      let position: Int = Int(words[1]) ?? 0
      let keys: [RESPValue] = position == cursor ? [.text(key)] : []
      return RESPValue.array([.text("\(position + 1)"), .array(keys)])
    }
  }

  @Test func onlyHoldfastsIndexWithoutAHashTagIsFound() async {
    let untagged = await finds("app:user:7:keys")
    let tagged = await finds("app:user:{user:7}:keys")
    let otherPrefix = await finds("user:7:keys")
    let appData = await finds("app:user:7:keys", entry: "key:1")
    #expect(untagged)
    #expect(!tagged && !otherPrefix && !appData)
  }

  @Test func theScanIsBounded() async {
    let lastStep = await finds("app:user:7:keys", at: 9)
    let beyond = await finds("app:user:7:keys", at: 10)
    #expect(lastStep && !beyond)
  }
}
