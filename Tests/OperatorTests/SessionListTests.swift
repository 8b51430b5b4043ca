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
    #expect(cells.prefix(3) == ["a84492", EventLine.time(1_798_329_394_177), "-"])
  }
}
