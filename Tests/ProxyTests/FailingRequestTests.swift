// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Health follows the errors that apps receive.
@Suite struct FailingRequestTests {
  private static func failing(_ rig: Rig) -> [RecentRequests.Failing] {
    rig.worker.statistics.recent.failing(atMilliseconds: rig.now)
  }

  /// A master that answers every command on the key `bad` with `error`.
  private static func master(answering error: String) -> FakeMaster {
    let master = FakeMaster()
    master.fault = { line, _ in line.contains(" bad") ? .error(error) : nil }
    return master
  }

  private static let outOfMemory = "OOM command not allowed when used memory > 'maxmemory'."

  private static func repeating(_ line: String, _ count: Int, _ client: FakeClient, _ rig: Rig) {
    rig.push(client, Rig.bytes(Array(repeating: line, count: count)))
    rig.pump()
    _ = client.replies()
  }

  @Test(arguments: [SwitchoverDelay.lagging, .unsettled])
  func aDelayedSwitchoverIsNoFailedRequest(_ delay: SwitchoverDelay) {
    #expect(FailureCause(error: "\(delay.rawValue) cannot switch over".utf8) == nil)
  }

  @Test(
    arguments: [
      ("BUSY Redis is busy running a script.", .busy), ("BUSYGROUP name exists", nil),
      ("WRONGTYPE Operation against a key", nil), ("LOCKBUSY the lock is held", nil),
      ("NOSESSION expired", nil), ("DENIED KEYS is not allowed", nil), ("", nil),
      ("NOAUTH Authentication required.", nil), ("CLUSTERDOWN\r\n", .clusterDown),
      ("ERR max number of clients reached", .tooManyClients),
      ("ERR Error running script (call to f_1): @user_script:1: -OOM command", .outOfMemory),
      ("ERR Error running script (call to f_1): @user_script:1: -WRONGTYPE x", nil),
      ("ERR ACL failure in script: no permissions", .noPermission),
      ("NOPERM this user has no permissions to run the 'config|get' command", nil),
      ("EXECABORT Transaction discarded because of: NOREPLICAS Not enough", .noReplicas),
      (ErrorReply.transactionPoisoned, nil), (ErrorReply.transactionLost, .noMaster),
    ] as [(String, FailureCause?)])
  func onlyFaultsHaveACause(error: String, cause: FailureCause?) {
    #expect(FailureCause(error: error.utf8) == cause)
  }

  @Test(arguments: [outOfMemory, "NOPERM this user has no permissions to run the 'set' command"])
  func oneFailedWriteIsNoticedAmongManyReads(error: String) throws {
    let master = Self.master(answering: error)
    let rig = Rig.serving(master)
    let client = rig.connect()
    Self.repeating("GET k", 300, client, rig)
    rig.send(client, "SET bad v")
    let found = try #require(Self.failing(rig).first)
    #expect(error.hasPrefix(found.cause.rawValue) && found.isWritesOnly)
    #expect(found.failedCount == 1 && found.totalCount == 1)
    #expect(found.nodes == ["127.0.0.1:\(master.port)"])
    rig.leave(client)
    #expect(rig.worker.statistics.completed == 300 && rig.worker.statistics.failedTotal == 1)
  }

  @Test func aRareFailureIsCountedButNotReported() {
    let rig = Rig.serving(Self.master(answering: Self.outOfMemory))
    let client = rig.connect()
    Self.repeating("SET k v", 300, client, rig)
    rig.send(client, "SET bad v")
    #expect(rig.worker.statistics.failed == [.outOfMemory: 1])
    #expect(Self.failing(rig).isEmpty)
    rig.advance(6000)
    #expect(Self.failing(rig).isEmpty, "nor once the successful writes are old")
  }

  @Test(arguments: [("SET k v", 5000), ("GET k", 30_000)] as [(String, Int64)])
  func aLaterWriteShortensTheReport(next: String, milliseconds: Int64) {
    let rig = Rig.serving(Self.master(answering: Self.outOfMemory))
    let client = rig.connect()
    rig.send(client, "SET bad v")
    let end = rig.now + milliseconds
    rig.advance(20)
    rig.send(client, next)
    let recent = rig.worker.statistics.recent
    #expect(recent.failing(atMilliseconds: end - 1).count == 1)
    #expect(recent.failing(atMilliseconds: end).isEmpty)
  }

  @Test func anUnconfirmedWriteFailsButAnUnconfirmedPopDoesNot() {
    let master = FakeMaster()
    (master.replicaCount, master.isHoldingWaits) = (0, true)
    master.fault = { line, _ in
      line.hasPrefix("LPOP") ? .result(Array("$3\r\njob\r\n".utf8)) : nil
    }
    let rig = Rig.serving(master) { $0.durability = .replicated(.all, timeoutMilliseconds: 300) }
    let client = rig.connect()
    rig.push(client, "LPOP q")
    rig.advance(500)
    #expect(rig.worker.statistics.unreplicated == 1 && Self.failing(rig).isEmpty)
    rig.push(client, "SET k v")
    rig.advance(500)
    #expect(Self.failing(rig).map(\.cause) == [.unreplicated])
    #expect(rig.worker.statistics.completed == 1 && rig.worker.statistics.failedTotal == 1)
  }

  @Test func aRejectionThatIsRetriedIsNoFailure() {
    let master = Self.master(answering: "NOREPLICAS Not enough good replicas to write.")
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "SET bad v")
    master.fault = nil
    rig.advance(300)
    #expect(client.replies() == ["+OK"] && rig.worker.statistics.failedTotal == 0)
  }

  @Test func theDaemonsOwnRequestsDoNotCount() {
    let rig = Rig.serving(Self.master(answering: Self.outOfMemory))
    rig.send(rig.connect(nil, .inside), "SET bad v", "GET k")
    #expect(rig.worker.statistics.failedTotal == 0 && rig.worker.statistics.completed == 0)
  }

  @Test func aFailoverEndsTheFailuresThatItCaused() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.durability = .async }
    let client = rig.connect()
    rig.advance(2000)
    master.isFrozen = true
    rig.send(client, "INCR k")
    rig.cut(master)
    rig.announce(.waiting(reason: "the master is down"))
    rig.advance(100)
    #expect(Self.failing(rig).map(\.cause) == [.uncertain])
    rig.serve(FakeMaster(port: master.port + 1, runID: "next"))
    #expect(Self.failing(rig).isEmpty && rig.worker.statistics.failed == [.uncertain: 1])
  }

  @Test func oneFailingShardIsNamedAlthoughItsShareIsTiny() throws {
    let cluster = FakeCluster()
    let (rig, shard) = (cluster.rig, cluster.owner(of: "a"))
    try #require(cluster.owner(of: "b") != shard)
    cluster.masters[shard].fault = { line, _ in
      line.hasPrefix("SET") ? .error(Self.outOfMemory) : nil
    }
    let client = rig.connect()
    for _ in 0..<3 {
      #expect(Self.failing(rig).isEmpty)
      rig.advance(1000)
      Self.repeating("SET b v", 200, client, rig)
      rig.send(client, "SET a v")
    }
    let found = try #require(Self.failing(rig).first)
    #expect(found.failedCount == 3 && found.totalCount == 603)
    #expect(found.nodes == ["127.0.0.1:\(cluster.masters[shard].port)"])
    #expect(rig.worker.statistics.completed == 600)
  }

  @Test(arguments: [false, true]) func rejectedAppsAreReportedIfItRecurs(needsPassword: Bool) {
    let rig = Rig.serving {
      $0.clientsMax = 1
      if needsPassword { $0.guarded = [.tcp] }
    }
    _ = rig.connect(nil, .tcp)
    for _ in 0..<3 {
      #expect(Self.failing(rig).isEmpty)
      rig.advance(1000)
      _ = rig.connect(nil, .tcp)
    }
    #expect(rig.worker.statistics.refusedClients == 3)
    #expect(Self.failing(rig).map(\.cause) == (needsPassword ? [] : [.tooManyClients]))
  }

  @Test func theShareCoversAllWorkers() {
    var (one, other) = (RecentRequests(), RecentRequests())
    one.addRequests(1, writes: 1, at: 1000)
    one.addFailure(.outOfMemory, isWrite: true, at: 1000)
    other.addRequests(500, writes: 500, at: 1000)
    #expect(one.failing(atMilliseconds: 1000).count == 1)
    one += other
    #expect(one.failing(atMilliseconds: 1000).isEmpty)
  }
}
