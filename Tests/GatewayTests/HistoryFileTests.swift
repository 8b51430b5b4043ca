// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import TestSupport
import Testing

@testable import Gateway

@Suite struct HistoryFileTests {
  private static let text =
    "holdfast-history 1\nmaster [::1]:6379 run history 70 5461 2\nstamp 0 key w w:1 9\nend\n"

  @Test func recordsTheUncoveredWriteCountOnlyOnACleanStop() async throws {
    let folder = try TestDirectory()
    _ = try folder.write("master-history", Self.text)
    let file = HistoryFile(try StateDirectory(folder.path))
    #expect(file.saved.map(\.master.slot) == [5461])
    #expect(file.saved.map(\.writes.uncoveredCount) == [2])
    await file.flush()
    #expect(folder.read("master-history").contains(" 5461 -\n"))
    file.save(file.saved, isFinal: true)
    await file.flush()
    #expect(folder.read("master-history") == Self.text)
  }

  @Test(arguments: [("end\n", ""), ("history 1", "history 2"), ("5461", "16384"), (" 9", "")])
  func aDamagedFileIsIgnored(old: String, new: String) throws {
    let folder = try TestDirectory()
    _ = try folder.write("master-history", Self.text.replacing(old, with: new))
    let file = HistoryFile(try StateDirectory(folder.path))
    #expect(file.saved.isEmpty)
  }
}
