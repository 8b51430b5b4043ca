// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions
import Testing

@testable import Migration

/// The decisions of `holdfast cluster migrate`. `Integration/Guides` runs it on real servers.
struct MigrationTests {
  private let conversion = KeyConversion(
    names: ClusterKeyNames(prefix: "p:", database: 1), nowMilliseconds: 99)

  private func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

  private func items(_ pairs: KeyValuePairs<String, String>) -> [IndexItem] {
    pairs.map { IndexItem(member: bytes($0.key), value: bytes($0.value)) }
  }

  private func copies(
    _ name: String, in database: Int = 1, _ stored: [String: [IndexItem]] = [:]
  ) -> [KeyCopy] {
    let role = conversion.names.role(of: bytes(name), inDatabase: database)
    let found = KeyConversion.reads(for: bytes(name), role: role).map {
      stored[String(decoding: $0.key, as: UTF8.self)] ?? []
    }
    return conversion.copies(of: bytes(name), role: role, items: found)
  }

  @Test func appKeysWithIndexNamesAreUnchanged() {
    let name = "p:user:ann:keys"
    let unchanged = [KeyCopy(source: bytes(name), target: bytes(name))]
    #expect(copies(name, [name: items(["door": "1"])]) == unchanged)
    #expect(copies(name, in: 2, [name: items(["k2:a": "1"])]) == unchanged)
  }

  @Test func exactlyOnceStampsAreNotCopied() {
    #expect(copies("holdfast:stamps", in: 0).isEmpty && copies("holdfast:stamps", in: 1).isEmpty)
  }

  @Test func bothKeyFormatsMergeIntoOneIndex() throws {
    let stored = [
      "p:user:ann:keys": items(["k0:a": "1", "k2:a": "2"]),
      "p:user:ann:sessions": items(["s:x": "7", "k2:a": "8", "k3:b": "9"]),
    ]
    let all = copies("p:user:ann:keys", stored) + copies("p:user:ann:sessions", stored)
    #expect(all.map(\.target) == [bytes("p:user:{ann}:keys"), bytes("p:user:ann:sessions")])
    let index = try #require(all.first)
    #expect(index.value == KeyCopy.Value.sortedSet(items(["k0:b": "99", "k0:a": "2"])))
    #expect(index.ttlMilliseconds == ClusterKeyNames.attachedMilliseconds)
  }

  @Test(arguments: ["p:user:{}x}:epoch", "p:user:}x:keys", "p:user:}x:about", "p:user:}x:sessions"])
  func userIDsWithALeadingBraceAreUnsupported(name: String) {
    let isSupported = copies(name, [name: items(["k2:a": "1"])]).allSatisfy { $0.isSupported }
    #expect(!isSupported)
  }

  @Test func onlyAnUntouchedCopyOfTheSameSourceIsReplaced() {
    let source = ServerState(replicationIDs: ["s1", "s0"])
    var master = ServerState(runID: "m", writes: .init(restores: 10, others: 4))
    var marker = CopyMarker(empty: master, source: source)
    marker.advance(keyCount: 3)
    #expect(CopyMarker(marker.text) == marker)
    #expect(CopyMarker.contents(of: master, marker: nil, source: source) == .nothing)
    master.keyCounts = [0: 2]
    master.writes.restores = 12

    func isReplaced(from ids: [String] = ["s1"], _ change: (inout ServerState) -> Void) -> Bool {
      var changed = master
      change(&changed)
      let source = ServerState(replicationIDs: ids)
      return CopyMarker.contents(of: changed, marker: marker, source: source) == .earlierCopy
    }
    // An interruption can leave any part of the batch. Fewer calls mean `CONFIG RESETSTAT`.
    let counts: [Int64] = (0...20).filter { count in isReplaced { $0.writes.restores = count } }
    #expect(counts == [11, 12, 13, 14])
    let afterSourceFailover = isReplaced(from: ["s2", "s1"]) { _ in }
    #expect(afterSourceFailover)
    let others = [
      isReplaced(from: ["t1", "t0"]) { _ in }, isReplaced { $0.writes.others += 1 },
      isReplaced { $0.runID = "restarted" }, isReplaced { $0.replicationIDs = ["promoted"] },
    ]
    #expect(others == [false, false, false, false])
  }

  @Test(arguments: [
    (9, 10, true), (10, 10, true), (11, 10, false), (11, 80, true), (12, 11, false),
    (12, 80, false), (80, 12, false), (80, 80, true),
  ]) func checksDumpCompatibilityBetweenVersions(writer: Int, reader: Int, isReadable: Bool) {
    #expect(DumpPayload.isReadable(writer, by: reader) == isReadable)
  }

  @Test(arguments: [
    ("cart", "cart"), ("sess:0123456789abcdef", "sess:*"), ("0123456789abcdef:lock", "*"),
    ("0123456_89abcdefghijk", "*"), ("a\u{1B}b", "a b"),
  ]) func conflictsDoNotRevealSessionIDs(key: String, pattern: String) {
    #expect(Conflicts.pattern(of: bytes(key)) == pattern)
  }

  @Test func manyConflictsAreSummarized() {
    var conflicts = Conflicts()
    for number in 0..<1000 { conflicts.addCollision(of: bytes("\(number)"), in: 3, with: 0) }
    #expect(conflicts.problems.count == 21)
    #expect(conflicts.problems.last?.contains("databases 0 and 3: 980 keys named '*'") == true)
  }

  @Test func batchesAreBoundedBySize() {
    let limit = KeyReader.Batch.bytesMax
    let sizes: [Int64] = [1, limit - 1, 1, 5 * limit, 1, 1]
    let batches = KeyReader.Batch.split(sizes.map { _ in bytes("k") }, sizes: sizes, database: 0)
    #expect(batches.map(\.keys.count) == [2, 1, 1, 2])
  }
}
