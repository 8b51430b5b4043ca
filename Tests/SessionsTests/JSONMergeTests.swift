// SPDX-License-Identifier: Apache-2.0
import HoldfastJSON
import TestSupport
import Testing

@testable import Sessions

@Suite struct JSONMergeTests {
  private static func merge(_ base: String, _ data: String, into stored: String) throws -> String? {
    try JSONChanges(from: bytes(base), to: bytes(data))?.applied(to: bytes(stored)).map { text($0) }
  }

  @Test func splitsMembersAndKeepsTheirText() throws {
    let texts = [#""a" : [1, {"}": "\"],"}]"#, #""b\\":-0.5e+3"#, #""":null"#, #""a":{ }"#]
    let json = " {\n" + texts.joined(separator: " ,\t") + "\r} "
    let members = try #require(try JSONMembers.split(bytes(json)))
    #expect(members.map { text(Array($0.text)) } == texts)
    #expect(members.map { text(Array($0.name)) } == ["a", "b\\", "", "a"])
    #expect(members.last.map { text(Array($0.value)) } == "{ }")
  }

  @Test(arguments: [
    "", " ", "[]", "1", #""a""#, "{", "}", "{}}", "{} x", "{,}", #"{"a"}"#, #"{"a":}"#, "{a:1}",
    #"{"a":1,}"#, #"{"a":1 "b":2}"#, #"{"a":[1,]}"#, #"{"a":[1}}"#, #"{"a":{1}}"#, #"{"a":01}"#,
    #"{"a":{"b":1,}}"#, #"{"a":1.}"#, #"{"a":1e}"#, #"{"a":-}"#, #"{"a":tru}"#, #"{"a":NaN}"#,
    #"{"a":"\x"}"#, #"{"a":"\u12"}"#, #"{"a":"\"#, #"{"\ud83d\"#, "{\"a\":\"\n\"}", "{\"\n\":1}",
  ])
  func rejectsInvalidInput(json: String) throws {
    #expect(try JSONMembers.split(bytes(json)) == nil)
  }

  @Test func deepNestingNeedsNoStack() throws {
    let (open, close) = (
      String(repeating: #"[{"a":"#, count: 50_000), String(repeating: "}]", count: 50_000)
    )
    #expect(try JSONMembers.split(bytes("{\"a\":\(open)1\(close)}"))?.count == 1)
    #expect(try JSONMembers.split(bytes("{\"a\":\(open)")) == nil)
  }

  @Test(arguments: [
    ("é", #"\u00E9"#, true), ("/", #"\/"#, true), ("😀", #"\ud83d\ude00"#, true),
    (#"\n"#, #"\u000a"#, true), (#"\ud83dx"#, #"\uD83D\u0078"#, true),
    (#"\ud83d"#, #"\ud83e"#, false), (#"\\n"#, #"\n"#, false),
  ])
  func namesAreComparedWithoutEscapes(mine: String, stored: String, isSame: Bool) throws {
    let json = "{\"\(stored)\":1}"
    #expect(try Self.merge("{\"\(mine)\":1}", "{}", into: json) == (isSame ? "{}" : json))
  }

  @Test func theLastDuplicateCounts() throws {
    let stored = #"{"a":1,"b":1,"a":2,"b":2}"#
    #expect(try Self.merge("{}", #"{"a":4,"a":1}"#, into: stored) == #"{"a":1,"b":1,"b":2}"#)
    #expect(try Self.merge("{}", #"{"a":2}"#, into: stored) == stored)
    #expect(try Self.merge(#"{"b":2}"#, "{}", into: stored) == #"{"a":1,"a":2}"#)
  }

  private typealias Object = [(name: String, value: String)]

  private static func value(depth: Int, _ random: inout SeededGenerator) -> String {
    let scalars = ["1", "-2.5E-3", "true", "null", #""\\""#, #""\"},""#, #""é\u00e9""#]
    switch Int.random(in: 0...(depth < 3 ? 5 : 3), using: &random) {
    case 4: return "[\(value(depth: depth + 1, &random)) , \(value(depth: depth + 1, &random))]"
    case 5: return json(object(depth: depth + 1, &random))
    default: return scalars.randomElement(using: &random) ?? ""
    }
  }

  private static func object(depth: Int = 0, _ random: inout SeededGenerator) -> Object {
    ["a", "b", "c", ",", "}"].shuffled(using: &random).prefix(.random(in: 0...5, using: &random))
      .map { ($0, value(depth: depth, &random)) }
  }

  private static func json(_ object: Object) -> String {
    "{" + object.map { "\"\($0.name)\": \($0.value)" }.joined(separator: ",") + "}"
  }

  @Test func randomMergesMatchAModel() throws {
    var random = SeededGenerator(seed: 11)
    for _ in 0..<1000 {
      let (base, data, stored) = (Self.object(&random), Self.object(&random), Self.object(&random))
      var expected = stored.filter { member in
        !base.contains { $0.name == member.name } || data.contains { $0.name == member.name }
      }
      for member in data where !base.contains(where: { $0 == member }) {
        if let index = expected.firstIndex(where: { $0.name == member.name }) {
          expected[index] = member
        } else {
          expected.append(member)
        }
      }
      let merged = try Self.merge(Self.json(base), Self.json(data), into: Self.json(stored))
      #expect(merged == Self.json(expected))
    }
  }

  @Test func damagedInputIsRejectedOrSplitConsistently() throws {
    var random = SeededGenerator(seed: 12)
    for _ in 0..<2000 {
      var json = bytes(Self.json(Self.object(&random)))
      let index = Int.random(in: json.indices, using: &random)
      #expect(try JSONMembers.split(Array(json[..<index])) == nil)
      json[index] = (bytes("{}[]\",:\\u0 ") + [0, 0xFF]).randomElement(using: &random) ?? 0
      guard let members = try JSONMembers.split(json) else { continue }
      let joined = bytes("{") + members.map(\.text).joined(separator: bytes(",")) + bytes("}")
      #expect(try JSONMembers.split(joined) == members)
    }
  }
}
