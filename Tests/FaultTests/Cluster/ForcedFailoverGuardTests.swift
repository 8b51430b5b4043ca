// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

@testable import Monitor

/// The simulator only imitates this script, so it runs here on real replicas, without a daemon.
@Suite("The script around CLUSTER FAILOVER FORCE", .faultTest)
struct ForcedFailoverGuardTests {
  /// The script's arguments.
  private struct Claim: Sendable {
    let epoch: String
    let masterID: String
    var offset: String

    /// Reads the replica's current state.
    init(_ replica: Node, masterID: String) async throws {
      let info = try await replica.query(["CLUSTER", "INFO"]).text ?? ""
      let prefix = "cluster_current_epoch:"
      let line = info.split(separator: "\r\n").first { $0.hasPrefix(prefix) } ?? ""
      let replication = try await replica.info("replication")
      self.epoch = String(line.dropFirst(prefix.count))
      self.masterID = masterID
      self.offset = replication["slave_repl_offset"] ?? ""
    }

    /// Returns `OK`, or the name of the check that failed.
    func send(to replica: Node) async throws -> String {
      let command = ["EVAL", ForcedFailoverCommand.script, "0", epoch, masterID, offset]
      let reply = try await replica.query(command)
      return reply.text ?? "\(reply)"
    }
  }

  @Test("It declines early, outdated, late and repeated requests")
  func unsafeRequests() async throws {
    try await RedisCluster.with(.slowToFailOverWithTwoReplicas) { cluster in
      let shards = try await cluster.shards()
      try #require(shards.count == 3 && shards[0].replicas.count == 2)
      try await Self.onlyATimelyRequestIsAccepted(cluster, shards[0])
      try await Self.anElectionIsNotRestarted(shards[1], voter: shards[2].master)
      #expect(cluster.failoverCount == 1 && cluster.forcedFailoverRequestCount == 2)
    }
  }

  private static func onlyATimelyRequestIsAccepted(
    _ cluster: RedisCluster, _ shard: RedisCluster.Shard
  ) async throws {
    let (chosen, sibling) = (shard.replicas[0], shard.replicas[1])
    let masterID = try await shard.master.query(["CLUSTER", "MYID"]).text ?? ""
    let early = try await Claim(chosen, masterID: masterID)
    #expect(try await early.send(to: chosen) == "link", "the master is alive")

    try await crash(shard)
    var late = try await Claim(sibling, masterID: masterID)
    let timely = try await Claim(chosen, masterID: masterID)
    var ahead = timely
    ahead.offset += "0"
    #expect(try await ahead.send(to: chosen) == "offset", "the replica lacks data")
    try #require(try await timely.send(to: chosen) == "OK")
    try await cluster.waitForPromotion(in: shard)
    try await cluster.waitUntilConverged()

    #expect(try await late.send(to: sibling) == "epoch")
    late = try await Claim(sibling, masterID: masterID)
    #expect(try await late.send(to: sibling) == "master")
  }

  /// Without the voter, the election stays open.
  private static func anElectionIsNotRestarted(
    _ shard: RedisCluster.Shard, voter: Node
  ) async throws {
    let replica = try shard.replica
    let masterID = try await shard.master.query(["CLUSTER", "MYID"]).text ?? ""
    voter.freeze()
    try await crash(shard)
    let claim = try await Claim(replica, masterID: masterID)
    try #require(try await claim.send(to: replica) == "OK")
    try await eventually("start of the election") {
      try await Claim(replica, masterID: masterID).epoch != claim.epoch
    }
    #expect(try await claim.send(to: replica) == "epoch")
  }

  private static func crash(_ shard: RedisCluster.Shard) async throws {
    await shard.master.kill()
    for replica in shard.replicas {
      try await eventually("\(replica) losing its master") {
        try await replica.info("replication")["master_link_status"] == "down"
      }
    }
  }
}
