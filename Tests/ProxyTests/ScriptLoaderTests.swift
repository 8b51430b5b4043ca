// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Sessions
import Testing

@testable import Proxy

/// A master gets each known script once, before the script is called.
@Suite struct ScriptLoaderTests {
  /// The script can imitate `NOSCRIPT`, so that error alone would not justify a retry.
  private static let source = "error_reply"
  private static let digest = Script("test", source).digest

  private func loadCount(_ master: FakeMaster) -> Int {
    master.log.count { $0.hasPrefix("SCRIPT LOAD") }
  }

  private func clusterWithScriptOnFirstShard() -> FakeCluster {
    let cluster = FakeCluster()
    for master in cluster.masters { master.digest = { Script("test", $0).digest } }
    cluster.rig.send(cluster.rig.connect(), "EVAL \(Self.source) 1 {b}")
    return cluster
  }

  @Test(arguments: ["SESSION.TOUCH \(SessionCommandTests.id)", "EVALSHA \(digest) 0"])
  func aFlushedScriptIsLoadedOnceForAllCallers(_ call: String) {
    let master = SessionCommandTests.master()
    let rig = Rig.serving(master)
    rig.send(rig.connect(), "SCRIPT LOAD \(Self.source)", call)
    (master.scripts, master.log) = ([], [])
    let clients = (0..<300).map { _ in rig.connect() }
    for client in clients { rig.push(client, call) }
    rig.pump()
    #expect(clients.allSatisfy { $0.replies().first?.hasPrefix("-") == false })
    #expect(loadCount(master) == 1)
    let examined = rig.upstream.pool.all.reduce(0) { $0 + $1.deferred.examinedCount }
    #expect(examined <= 10 * clients.count)
    rig.expectNothingHeld()
  }

  @Test func aCallThatIsSentBetweenAProbeAndTheLoadIsRetried() throws {
    let master = SessionCommandTests.master()
    let rig = Rig.serving(master)
    let (first, second) = (rig.connect(), rig.connect())
    rig.send(first, "SCRIPT LOAD \(Self.source)")
    master.scripts = []
    let (link, connection) = (try #require(rig.worker.sharedLink), try #require(rig.shared(master)))
    rig.push(first, "EVALSHA \(Self.digest) 0")
    rig.endIteration()
    connection.run()
    rig.deliver(link, connection)
    rig.push(second, "EVALSHA \(Self.digest) 0")
    rig.pump()
    #expect(first.replies() == ["[OK :7]"] && second.replies() == ["[OK :7]"])
    rig.expectNothingHeld()
  }

  @Test func aScriptThatBecomesKnownAfterItsCallLeavesThePipelineIntact() {
    let rig = Rig.serving(SessionCommandTests.master())
    let client = rig.connect()
    rig.push(client, "EVALSHA \(Self.digest) 0", "GET k", "SET k 1")
    rig.send(rig.connect(), "EVAL \(Self.source) 0")
    #expect(client.replies().map { $0.prefix(9) } == ["-NOSCRIPT", "nil", "+OK"])
    rig.expectNothingHeld()
  }

  @Test(arguments: [source, "call"])
  func aFlushedScriptIsNotRetriedAfterALaterWrite(_ source: String) {
    let master = SessionCommandTests.master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "SCRIPT LOAD \(source)")
    master.scripts = []
    let replies = rig.send(client, "EVALSHA \(master.digest(source)) 0", "SET k 1")
    #expect(replies.map { $0.prefix(9) } == ["-NOSCRIPT", "+OK"])
    rig.expectNothingHeld()
  }

  @Test func anotherShardGetsTheScriptBeforeAPipelineCallsIt() {
    let cluster = clusterWithScriptOnFirstShard()
    let client = cluster.rig.connect()
    for _ in 0..<2 {
      let replies = cluster.rig.send(client, "EVALSHA \(Self.digest) 1 {a}", "SET {a} later")
      #expect(replies == ["ran", "+OK"])
    }
    #expect(cluster.value(of: "{a}") == "later")
    #expect(cluster.masters.map(loadCount) == [0, 0, 1])
    cluster.rig.expectNothingHeld()
  }

  @Test(arguments: [false, true])
  func anotherShardGetsTheScriptBeforeATransactionCallsIt(_ isWatching: Bool) {
    let cluster = clusterWithScriptOnFirstShard()
    let client = cluster.rig.connect()
    if isWatching { cluster.rig.send(client, "WATCH {a}") }
    cluster.rig.push(client, "MULTI", "INCR {a}n", "EVALSHA \(Self.digest) 1 {a}", "EXEC")
    cluster.rig.advance(100)
    #expect(client.replies() == ["+OK", "+QUEUED", "+QUEUED", "[:1 ran]"])
    cluster.rig.expectNothingHeld()
  }

  @Test func aTransactionRunsAlthoughItsScriptCannotBeLoaded() {
    let cluster = clusterWithScriptOnFirstShard()
    let client = cluster.rig.connect()
    cluster.masters[2].fault = { line, _ in line.hasPrefix("SCRIPT") ? .error("NOPERM") : nil }
    cluster.rig.push(client, "MULTI", "EVALSHA \(Self.digest) 1 {a}", "EXEC")
    cluster.rig.advance(100)
    #expect(client.replies().last?.hasPrefix("[-NOSCRIPT") == true)
    #expect(loadCount(cluster.masters[2]) == 1)
  }
}
