// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import Platform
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
    _ = bytes.withUnsafeBytes { log.read($0) }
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

  @Test func historyIgnoresApplicationValuesAndIncompleteTransactions() {
    #expect(
      history(in: log) == WriteHistory(marks: [1, 2, 3], lastRegistration: 2, laterWriteCount: 1))
  }

  @Test func damagedFilesNeverYieldATimeMarkNewerThanTheirData() {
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
    disk.history = files.read().history
    #expect(disk.content == .complete && disk.history?.marks == [5])
    #expect(disk.position == .init(replicationID: "id", offset: 10_000))
    #expect(Beacon(reply: Beacon(disk: disk).reply)?.disk == disk)
    files.forgetStop()
    #expect(files.state.content == .snapshot)
  }

  /// A base snapshot and two logs, in which the given files are replaced or, for nil, missing.
  private func parts(_ changes: [String: [UInt8]?] = [:], settings: String = "") throws -> DataFiles
  {
    let directory = try TestDirectory()
    mkdir("\(directory.path)/appendonlydir", 0o700)
    let manifest = zip(["1.base.rdb", "1.incr.aof", "2.incr.aof"], ["b", "i", "i"]).map {
      "file appendonly.aof.\($0) seq \($0.prefix(1)) type \($1)\n"
    }
    let files: [String: [UInt8]?] = [
      "manifest": Array(manifest.joined().utf8), "1.base.rdb": Self.base,
      "1.incr.aof": encoded([mark(1)]), "2.incr.aof": encoded([mark(2), mark(3)]),
    ]
    for case (let name, let bytes?) in files.merging(changes, uniquingKeysWith: { $1 }) {
      try directory.write("appendonlydir/appendonly.aof.\(name)", bytes: bytes)
    }
    let text = "dir \(directory.path)\nappendonly yes\n\(settings)"
    return DataFiles(of: try NodeFile(path: directory.write("conf", text)))
  }

  /// A signature, the end marker and their checksum.
  private static let base: [UInt8] =
    Array("REDIS0010".utf8) + [0xFF, 0xA9, 0xFD, 0x37, 0xFE, 0x89, 0xA7, 0x7E, 0xEB]

  @Test func namesEachFileThatRedisCannotLoad() throws {
    let (last, zeros) = (encoded([mark(2), mark(3)]), [UInt8](repeating: 0, count: 600))
    let cases: [(name: String, bytes: [UInt8]?, defect: DiskState.Defect)] = [
      ("2.incr.aof", last + zeros, .cannotLoad), ("2.incr.aof", last + zeros + last, .cannotRead),
      ("2.incr.aof", nil, .cannotRead), ("1.incr.aof", Array(last.dropLast()), .cannotLoad),
      ("1.base.rdb", [], .cannotRead), ("1.base.rdb", zeros, .cannotRead),
      ("1.base.rdb", Self.base + [1], .cannotLoad),
      ("1.base.rdb", Array(Self.base.dropLast()) + [0], .cannotLoad),
      ("manifest", nil, .cannotRead), ("manifest", [], .cannotRead),
      ("manifest", zeros, .cannotRead),
    ]
    #expect(try parts().read(verifiesSnapshots: true).damage == nil)
    for (name, bytes, defect) in cases {
      let files = try parts([name: bytes])
      let contents = files.read(verifiesSnapshots: true)
      #expect(contents.damage?.defect == defect, "\(name)")
      #expect(contents.damage?.text.contains("appendonly.aof.\(name) ") == true)
      #expect(contents.history?.last == (defect == .cannotLoad ? 3 : nil), "\(name)")
      #expect(files.repair.contains("rename \(files.logDirectory),"))
    }
  }

  @Test func aTruncatedTailIsDamageOnlyIfRedisRejectsIt() throws {
    let whole = encoded([["MULTI"], mark(2), ["EXEC"]])
    for count in 1..<whole.count {
      var log = AppendOnlyLog()
      #expect(whole.prefix(count).withUnsafeBytes { log.read($0) } == .truncated)
    }
    let changes: [String: [UInt8]?] = ["2.incr.aof": Array(whole.dropLast(3))]
    #expect(try parts(changes).read().damage == nil)
    #expect(try parts(changes, settings: "aof-load-truncated no").read().damage != nil)
  }

  @Test func keepsAndListsThePartsOfALostManifest() throws {
    let files = try parts(["manifest": nil])
    #expect(files.state.hasData && files.keptNote == nil)
    #expect(Directory.names(in: try files.keep()).count == 3)
    #expect(files.keptNote?.contains("holdfast-kept-6379 holds \(files.byteCount) B") == true)
  }

  @Test func onlyRepeatedFailuresInOneBootArePersistent() throws {
    let first = StartRecord(at: 1000, fingerprint: 7, after: nil)
    let once = try #require(first.failures(at: 90_000, fingerprint: 7, bootedAt: 0))
    let second = StartRecord(at: 91_000, fingerprint: 7, after: once)
    #expect(!once.isPersistent && StartRecord(text: second.text[...]) == second)
    #expect(second.failures(at: 180_000, fingerprint: 7, bootedAt: 0)?.isPersistent == true)
    #expect(second.failures(at: 92_000, fingerprint: 8, bootedAt: 0)?.isPersistent == true)
    #expect(second.failures(at: 180_000, fingerprint: 8, bootedAt: 0) == nil)
    #expect(second.failures(at: 180_000, fingerprint: 7, bootedAt: 170_000) == nil)
    #expect(second.failures(at: 86_400_000, fingerprint: 7, bootedAt: 0) == nil)
    #expect(StartRecord(text: "\(Int64.max) 1 1 1") == nil)
  }

  @Test(arguments: [Beacon.Stage.reading, .yielding])
  func beaconOmitsContentWhileReadingOrYieldingSoVersion1_2IgnoresIt(stage: Beacon.Stage) {
    let disk = DiskState(content: .log, defect: .cannotRead)
    let beacon = Beacon(disk: disk, stage: stage, listings: ["a"])
    #expect(Beacon(reply: beacon.reply) == beacon && beacon.reply.dictionary?["content"] == nil)
  }

  @Test func keptFilesReplaceThePreviouslyKeptCopy() throws {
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
