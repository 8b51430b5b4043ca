// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing

@Suite("Lines of INFO") struct InfoLinesTests {
  private let info = RESPValue.text(
    "# Server\r\nrun_id:abc\r\nrun_id:def\r\nno colon\r\nempty:\n:x\r\na:b:c")

  @Test func parsesNameValuePairs() {
    var lines: [String] = []
    info.forEachInfoLine { lines.append(String(decoding: $0 + [0x3D] + $1, as: UTF8.self)) }
    #expect(lines == ["run_id=abc", "run_id=def", "empty=", "=x", "a=b:c"])
    #expect(info.infoField("run_id") == "abc")
    #expect(info.infoField("empty") == "")
    #expect(info.infoField("run") == nil)
    #expect(RESPValue.simple("a:b").infoField("a") == "b")
  }

  @Test(arguments: [
    RESPValue.null, .integer(1), .array([.text("run_id:abc")]), .error("run_id:abc"),
  ])
  func otherReplyTypesHaveNoFields(_ value: RESPValue) { #expect(value.infoField("run_id") == nil) }

  @Test func ignoresInputBeyondSizeLimit() {
    let filler = [UInt8](repeating: 0x0A, count: RESPValue.infoBytesMax)
    #expect(RESPValue.bulk(filler + Array("run_id:abc".utf8)).infoField("run_id") == nil)
    #expect(RESPValue.bulk([0xFF, 0x0A] + Array("run_id:abc".utf8)).infoField("run_id") == "abc")
  }
}
