// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing
import Wording

@testable import holdfast

@Suite struct SessionListTests {
  @Test func anUnknownTimeIsShownAsADash() {
    let row = RESPValue.map([
      .init(key: .text("handle"), value: .text("a84492")),
      .init(key: .text("created"), value: .integer(1_798_329_394_177)),
      .init(key: .text("seen"), value: .null),
    ])
    let cells = Sessions.List.cells(Fields(row))
    #expect(cells.prefix(3) == ["a84492", timestamp(1_798_329_394_177), "-"])
  }

  @Test func aTableThatIsTooWideBecomesBlocks() {
    let session = Fields(
      .fields([
        ("handle", .text(String(repeating: "a", count: 24))), ("created", .integer(0)),
        ("seen", .integer(0)), ("ip", .text("192.0.2.1")),
      ]))
    #expect(Sessions.List.text([session], drawing: Drawing()).hasPrefix("HANDLE "))
    let narrow = Sessions.List.text([session], drawing: Drawing(columns: 80))
    #expect(narrow.hasPrefix("Handle      aaa") && narrow.contains("\nIP          192.0.2.1\n"))
  }
}
