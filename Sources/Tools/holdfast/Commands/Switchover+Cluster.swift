// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Failover
import Glibc
import RESP
import Wording

extension Switchover {
  /// A replica gives up after 5 s. The rest is time for the daemon to notice and report.
  private static let shardSecondsMax: Int64 = 20

  /// Switches over one shard of a cluster, and returns the failover's report.
  func switchShard(_ status: Fields, _ connection: DaemonConnection) throws -> RESPValue {
    let old = try shardMaster(in: status)
    // Fails without the socket's password, as the lag check with Sentinel does.
    _ = try connection.ask(["HOLDFAST.DURABILITY"])
    if !yes { try PlannedFailover.confirm(old) }
    return try switchShard(from: old, to: nil, connection)
  }

  /// Switches over one shard at a time until the masters are spread evenly over the hosts.
  func spreadMasters(_ status: Fields, _ connection: DaemonConnection) throws {
    guard status.text("mode") == "cluster" else {
      throw Failure("This daemon does not use a cluster. Omit --spread.")
    }
    let moves = MasterSpread.plan(try Self.shardsToSpread(status))
    _ = try connection.ask(["HOLDFAST.DURABILITY"])
    if !yes, !moves.isEmpty {
      try PlannedFailover.confirm(
        change: moves.map { clean("\($0.replica) will replace the master \($0.master).") }
          .joined(separator: "\n"))
    }
    var reports: [RESPValue] = []
    for move in moves where reports.allSatisfy(PlannedFailover.isDone) {
      let report = try switchShard(from: "\(move.master)", to: move.replica, connection)
      if !format.json { format.print(failover: report) }
      reports.append(report)
    }
    let isDone = reports.allSatisfy(PlannedFailover.isDone)
    format.print(
      .array(reports),
      or: isDone ? "The masters are spread as evenly as their replicas allow.\n" : "")
    if !isDone { throw ExitCode.failure }
    let absent = status.list("shards").flatMap { $0.list("replicas") }.filter {
      !$0.isNull("failure")
    }
    guard absent.isEmpty else {
      let names = absent.map { $0.text("address") }.joined(separator: ", ")
      throw Failure(
        "Unreachable replicas were left out: \(names). Run the command again when they are back.")
    }
  }

  /// Throws if a node is not ready, because a plan without it could leave its host unused.
  private static func shardsToSpread(_ status: Fields) throws -> [MasterSpread.Shard] {
    try shards(in: status).map { shard in
      guard let master = NodeAddress.parse(try servingMaster(of: shard)) else {
        throw Failure("The master of shard \(shard.text("shard")) has no address.")
      }
      let replicas = shard.list("replicas")
      if let late = replicas.first(where: { $0.isNull("failure") && !$0.isTrue("linked") }) {
        throw Failure("Replica \(late.text("address")) is not in sync yet. Try again when it is.")
      }
      let promotable = replicas.filter { $0.isTrue("promotable") && $0.isTrue("linked") }
      return (master, promotable.compactMap { NodeAddress.parse($0.text("address")) })
    }
  }

  private func switchShard(
    from old: String, to replica: NodeAddress?, _ connection: DaemonConnection
  )
    throws -> RESPValue
  {
    let failover = PlannedFailover(connection)
    let target: [String] = replica.map { ["TO", "\($0)"] } ?? []
    let before = try failover.latestNumber()
    let request: [String] =
      ["HOLDFAST.DRILL", "PLANNED", old] + target + (force ? ["LAGGING"] : [])
    return try format.withProgress("Waiting for the replica's promotion") { progress in
      _ = try connection.ask(request)
      // All reports are read, because other shards may fail over meanwhile.
      let report: RESPValue? = try failover.poll(
        last: nil, after: before, seconds: Self.shardSecondsMax, progress,
        { _ = usleep(50_000) }, until: { Self.isFailover($0, from: old) })
      if let report { return report }
      throw Failure(
        "No replica replaced \(old) within \(Self.shardSecondsMax) s. A replica gives up if it "
          + "cannot catch up and win the election in 5 s. Check 'holdfast status' and the "
          + "replica's log.")
    }
  }

  /// Whether a report describes this master's replacement or restart.
  static func isFailover(_ report: Fields, from master: String) -> Bool {
    report.text("old") == master && report.text("kind") != "outage"
  }

  private static func shards(in status: Fields) throws -> [Fields] {
    let shards = status.list("shards").filter { $0.number("slot-count") > 0 }
    guard !shards.isEmpty else {
      throw Failure("The daemon knows no shard of the cluster. Check 'holdfast status'.")
    }
    return shards
  }

  /// The master of the shard that the options name. Throws unless that shard is served.
  func shardMaster(in status: Fields) throws -> String {
    guard let shard = try Self.shards(in: status).first(where: { isNamed($0) }) else {
      var problem = "This daemon uses a cluster."
      if let master { problem = "\(clean(master)) is not the master of a shard with slots." }
      if let slot { problem = "No shard owns slot \(slot)." }
      let table = ShardScreen(status, Drawing())?.table ?? ""
      let list = table.split(separator: "\n").joined(separator: "\n")
      throw Failure("\(problem) Name a shard with --master or --slot, or use --spread.\n\(list)")
    }
    return try Self.servingMaster(of: shard)
  }

  private static func servingMaster(of shard: Fields) throws -> String {
    guard shard.text("state") == "serving" else {
      throw Failure(
        "Shard \(shard.text("shard")) has no confirmed master to switch from "
          + "(\(shard.text("reason"))). Check 'holdfast status'.")
    }
    return shard.text("master")
  }

  private func isNamed(_ shard: Fields) -> Bool {
    if let master { return NodeAddress.parse(master)?.description == shard.text("master") }
    guard let slot else { return false }
    for range in shard.text("slots").split(separator: " ") {
      let bounds: [Int] = range.split(separator: "-").compactMap { Int($0) }
      if let first = bounds.first, let last = bounds.last, first <= slot, slot <= last {
        return true
      }
    }
    return false
  }
}
