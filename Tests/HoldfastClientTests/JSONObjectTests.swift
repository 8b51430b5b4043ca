// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import HoldfastClient

@Suite struct JSONObjectTests {
  @Test(arguments: [
    "", "[]", "1", "{", "{}x", #"{"a"}"#, #"{"a":}"#, #"{"a":1,}"#, #"{a:1}"#, #"{"a":01}"#,
    #"{"a":1.}"#, #"{"a":-}"#, #"{"a":1e}"#, #"{"a":tru}"#, #"{"a":[1 2]}"#, #"{"a":"\x"}"#,
    #"{"a":"\u12"}"#, #"{"a":"\u+123"}"#, #"{"a":"\"#, #"{"a":"\u"#, "{\"a\":\"\n\"}",
  ])
  func rejectsWhatIsNotAnObject(_ text: String) {
    #expect(JSONObject(Array(text.utf8)) == nil)
  }

  @Test func rejectsInvalidUTF8AndExcessiveNesting() {
    #expect(JSONObject(Array(#"{"a":""#.utf8) + [0xff] + Array(#""}"#.utf8)) == nil)
    func nested(_ depth: Int) -> [UInt8] {
      Array((String(repeating: "[", count: depth) + String(repeating: "]", count: depth)).utf8)
    }
    #expect(JSONText.value(nested(512)) != nil)
    #expect(JSONText.value(nested(513)) == nil)
    #expect(JSONText.value(nested(100_000)) == nil)
  }

  @Test func findsMembersByTheirDecodedNames() throws {
    let text = #" {"a":0, "\u0061" : -1.5E+3, "\ud83d\ude00\n":{"x":[true,null,"}"]}} "#
    let object = try #require(JSONObject(Array(text.utf8)))
    #expect(object.keys == ["a", "😀\n"])
    #expect(object["a"] == Array("-1.5E+3".utf8))
    #expect(object["😀\n"] == Array(#"{"x":[true,null,"}"]}"#.utf8))
  }

  @Test func replacesAnUnpairedSurrogate() {
    #expect(JSONText.string(Array(#""\ud83da""#.utf8)) == "\u{FFFD}a")
  }

  @Test func everyKeyRoundTrips() {
    var object = JSONObject()
    let keys = ["", "\"\\/", "\u{0}\u{1f}\u{7f}", "\u{e9}", "e\u{301}"]
    for (number, key) in keys.enumerated() { object[key] = Array("\(number)".utf8) }
    #expect(object.keys.count == keys.count)
    #expect(JSONObject(object.bytes) == object)
  }
}
