// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// On a cluster, a failover can restore an attached key without affecting its user's index. These
/// tests run against a single Redis, and restore the key themselves.
@Suite(.needsRedis) struct AttachedKeyIndexTests {
  private static func store(_ key: String, _ runner: Runner) throws {
    _ = try runner.redis(bytes("SETEX"), bytes(key), bytes("600"), bytes("data"))
  }

  private static func attach(_ name: String, _ runner: Runner) throws -> String {
    let key = runner.configuration.prefix + name
    try store(key, runner)
    try runner.run("ATTACH", "u", key)
    return key
  }

  private static func index(_ runner: Runner) -> [UInt8] {
    SessionKeys(prefix: runner.configuration.prefix, isCluster: true).attached(toUser: bytes("u"))
  }

  private static func members(_ runner: Runner) throws -> [[UInt8]] {
    let reply = try runner.redis(bytes("ZRANGE"), index(runner), bytes("0"), bytes("-1"))
    return (reply.elements ?? []).compactMap(\.bulk)
  }

  private static func exists(_ key: [UInt8], _ runner: Runner) throws -> Bool {
    try runner.redis(bytes("EXISTS"), key) == .integer(1)
  }

  @Test(arguments: ["LOGOUTALL", "KILL"])
  func anEntryStaysUntilItsDeletionIsConfirmed(command: String) async throws {
    try await withSessions({ $0.isCluster = true }) { rig, runner in
      let key = try Self.attach("php", runner)
      let handle = IndexMember.handle(of: try #require(try Self.members(runner).first))
      let arguments = ([command, "u"] + (command == "KILL" ? [handle] : [])).map { bytes($0) }
      runner.isConfirming = false
      // The second command finds the entry without its key.
      for count: Int64 in [1, 0] {
        let reply = try runner.run(arguments)
        #expect(reply["count"] == .integer(count))
        #expect(reply["state"] == .text("pending"))
      }
      #expect(try Self.exists(Self.index(runner), runner))
      try Self.store(key, runner)

      let reply = try rig.connect().run(arguments)
      #expect(reply["count"] == .integer(1))
      #expect(reply["state"] == .text("confirmed"))
      #expect(try !Self.exists(bytes(key), runner))
      #expect(try !Self.exists(Self.index(runner), runner))
    }
  }

  @Test func aLoginPrunesOnlyConfirmedDeletions() async throws {
    try await withSessions({ $0.isCluster = true }) { rig, runner in
      let deleted = try Self.attach("a", runner)
      #expect(runner.confirmations == 0)
      runner.isConfirming = false
      try runner.run("LOGOUTALL", "u")
      _ = try Self.attach("b", runner)
      try Self.store(deleted, runner)
      #expect(try rig.connect().run("LOGOUTALL", "u")["count"] == .integer(2))

      runner.isConfirming = true
      _ = try runner.redis(bytes("DEL"), bytes(Self.attach("expired", runner)))
      _ = try Self.attach("c", runner)
      #expect(try Self.members(runner).count == 1)
    }
  }

  @Test func theIndexStaysBoundedWhileAReplicaIsDown() async throws {
    let change: (inout SessionConfiguration) -> Void = {
      $0.isCluster = true
      $0.perUserMax = 2
    }
    try await withSessions(change) { _, runner in
      runner.isConfirming = false
      var keys: [String] = []
      for number in 0..<Fragment.pageEntries + 10 {
        keys.append(try Self.attach("key\(1000 + number)", runner))
        let live = try keys.suffix(4).filter { try Self.exists(bytes($0), runner) }
        #expect(live == Array(keys.suffix(2)))
        #expect(try Self.members(runner).count <= 2 + Fragment.pageEntries)
      }
    }
  }

  @Test(arguments: [true, false])
  func aFailoverDuringPruningEvictsNoLiveKey(isCluster: Bool) async throws {
    let change: (inout SessionConfiguration) -> Void = {
      $0.isCluster = isCluster
      $0.perUserMax = Int64(Fragment.pageEntries + 1)
    }
    try await withSessions(change) { _, runner in
      let keys = try (0..<Fragment.pageEntries).map { try Self.attach("key\($0)", runner) }
      _ = try runner.redis(bytes("DEL"), bytes(Self.attach("last", runner)))
      var hasFailedOver = false
      runner.beforeCall = { [unowned runner] (call: RedisCall) in
        guard !hasFailedOver, text(call.request).contains("ZSCAN") else { return }
        (hasFailedOver, runner.hasMasterChanged) = (true, true)
      }
      _ = try Self.attach("new", runner)
      #expect(hasFailedOver)
      #expect(try keys.filter { try !Self.exists(bytes($0), runner) } == [])
    }
  }

  @Test func aLogoutFindsAnEvictedKeyThatCameBack() async throws {
    let change: (inout SessionConfiguration) -> Void = {
      $0.isCluster = true
      $0.perUserMax = 1
    }
    try await withSessions(change) { _, runner in
      let evicted = try Self.attach("a", runner)
      runner.isConfirming = false
      _ = try Self.attach("b", runner)
      #expect(try !Self.exists(bytes(evicted), runner))
      try Self.store(evicted, runner)
      #expect(try runner.run("LOGOUTALL", "u")["count"] == .integer(2))
    }
  }

  /// Entries with equal scores span pages, and logins prune the entries of the deleted keys.
  @Test func aLogoutSkipsNoEntryWhileOthersArePruned() async throws {
    try await withSessions({ $0.isCluster = true }) { rig, runner in
      let keys = try (0..<3 * Fragment.pageEntries).map { try Self.attach("key\($0)", runner) }
      for (position, member) in try Self.members(runner).enumerated() {
        let score = bytes(position / (Fragment.pageEntries - 30))
        _ = try runner.redis(bytes("ZADD"), Self.index(runner), score, member)
      }
      _ = try runner.redis(bytes("ZADD"), Self.index(runner), bytes("-1"), bytes("foreign"))
      let other = try rig.connect()
      let spared = try Self.attach("spared", other)
      runner.beforeCall = { _ in try other.run("ATTACH", "u", spared) }
      let reply = try runner.run("LOGOUTALL", "u", "EXCEPT", "KEY", spared)
      #expect(reply["count"] == .integer(Int64(keys.count)))
      #expect(try keys.filter { try Self.exists(bytes($0), runner) }.count == 0)
      #expect(try Self.exists(bytes(spared), runner))
    }
  }

  @Test(arguments: ["u", "*"])
  func aRestartedLogoutCoversEveryPage(target: String) async throws {
    try await withSessions({ $0.isCluster = true }) { _, runner in
      let keys = try (0..<3 * Fragment.pageEntries).map { try Self.attach("key\($0)", runner) }
      var hasFailedOver = false
      runner.rewrite = { (words: [[UInt8]]) -> [[UInt8]] in
        guard words[0] == bytes("CLUSTER") else { return words }
        return [bytes("ECHO"), bytes("a 127.0.0.1:1@2 myself,master - 0 0 1 connected 0-16383\n")]
      }
      // The first `INFO` follows all deletions.
      runner.beforeCall = { [unowned runner] (call: RedisCall) in
        guard !hasFailedOver, text(call.request).contains("INFO") else { return }
        hasFailedOver = true
        for key in keys { try Self.store(key, runner) }
        runner.hasMasterChanged = true
      }
      try runner.run("LOGOUTALL", target)
      #expect(hasFailedOver)
      #expect(try keys.filter { try Self.exists(bytes($0), runner) }.count == 0)
    }
  }
}
