// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import RESP
import TestSupport
import Testing

@testable import ServerGuard

@Suite struct DataFilesTests {
  private func mark(_ time: Int) -> [String] {
    ["PEXPIREAT", "holdfast:stamps", "\(time + 600_000)"]
  }

  private func encoded(_ commands: [[String]]) -> [UInt8] {
    commands.reduce(into: []) { $0.writeCommand($1) }
  }

  private func history(in bytes: [UInt8]) -> WriteHistory? {
    var log = AppendOnlyLog()
    bytes.withUnsafeBytes { log.read($0) }
    return log.history
  }

  private var log: [UInt8] {
    let imitation = String(decoding: encoded([mark(99)]), as: UTF8.self)
    return Array("#TS:1\r\n".utf8)
      + encoded([
        mark(1), ["MULTI"], ["ZADD", "holdfast:stamps", "1", "writer"], mark(2), ["EXEC"],
        ["ZADD", "holdfast:stamps", "2", "writer:0"], mark(3), ["SELECT", "1"],
        ["SET", "key", imitation], ["MULTI"], mark(4), ["DEL", "key"],
      ])
  }

  private func snapshot(time: Int, mark: Int64) -> [UInt8] {
    func text(_ text: String) -> [UInt8] { [UInt8(text.utf8.count)] + text.utf8 }
    let parts: [[UInt8]] = [
      Array("REDIS0010".utf8), [0xFA], text("ctime"), text("\(time)"), [0xFA], text("repl-id"),
      text("id"), [0xFA], text("repl-offset"), [0xC1, 0x10, 0x27], [0xFE, 0, 0xFC],
      withUnsafeBytes(of: (mark + 600_000).littleEndian) { Array($0) }, [17],
      text("holdfast:stamps:{a}"), Array(repeating: 0, count: 100),
    ]
    return Array(parts.joined())
  }

  @Test func ignoresAnAppsValuesAndAnIncompleteTransaction() {
    #expect(
      history(in: log) == WriteHistory(marks: [1, 2, 3], lastRegistration: 2, laterWriteCount: 1))
  }

  @Test func damagedFilesYieldNoLaterMark() {
    var random = SeededGenerator(seed: 1)
    let (log, snapshot) = (log, snapshot(time: 100, mark: 5))
    for count in 1..<log.count {
      #expect([1, 2, 3].starts(with: history(in: Array(log.prefix(count)))?.marks ?? []))
      var (first, second) = (log, Array(snapshot.prefix(count)))
      first[count] = UInt8(truncatingIfNeeded: random.next())
      second[random.number(in: 0..<second.count)] = 0xFC
      #expect(history(in: first)?.marks.contains(99) != true)
      #expect(second.withUnsafeBytes { Snapshot($0)?.timeMark } ?? 0 <= 160_000)
    }
  }

  @Test func aSnapshotIsCompleteOnlyIfItFollowsARecordedStop() throws {
    let directory = try TestDirectory()
    let files = DataFiles(of: try NodeFile(path: directory.write("conf", "dir \(directory.path)")))
    files.recordStop()
    _ = try directory.write("dump.rdb", bytes: snapshot(time: time(nil) - 10, mark: 5))
    #expect(files.state.content == .snapshot)
    _ = try directory.write("dump.rdb", bytes: snapshot(time: time(nil), mark: 5))
    var disk = files.state
    disk.history = files.readHistory().history
    #expect(disk.content == .complete && disk.history?.marks == [5])
    #expect(disk.position == .init(replicationID: "id", offset: 10_000))
    #expect(Beacon(reply: Beacon(disk: disk).reply)?.disk == disk)
    files.forgetStop()
    #expect(files.state.content == .snapshot)
  }

  @Test func keepsOneGeneration() throws {
    let directory = try TestDirectory()
    let files = DataFiles(of: try NodeFile(path: directory.write("conf", "dir \(directory.path)")))
    for text in ["first", "second"] {
      let path = try directory.write("dump.rdb", text)
      _ = try files.keep()
      unlink(path)
      #expect(directory.read("holdfast-kept-6379/dump.rdb") == text)
    }
  }

  @Test func aLongerHistoryWinsDespiteAClockThatWentBack() {
    let before = WriteHistory(marks: [100, 200], lastRegistration: 100)
    let after = WriteHistory(marks: [100, 200, 50], lastRegistration: 50)
    #expect(after.order(to: before) == .newer && before.order(to: after) == .older)
  }
}
