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
    let failover = PlannedFailover(connection)
    let before = try failover.latestNumber()
    let request: [String] = ["HOLDFAST.DRILL", "PLANNED", old] + (force ? ["LAGGING"] : [])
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

  /// The master of the shard that the options name. Throws unless that shard is served.
  func shardMaster(in status: Fields) throws -> String {
    let shards = status.list("shards").filter { $0.number("slot-count") > 0 }
    guard !shards.isEmpty else {
      throw Failure("The daemon knows no shard of the cluster. Check 'holdfast status'.")
    }
    guard let shard = shards.first(where: { isNamed($0) }) else {
      var problem = "This daemon uses a cluster."
      if let master { problem = "\(clean(master)) is not the master of a shard with slots." }
      if let slot { problem = "No shard owns slot \(slot)." }
      let table = ShardScreen(status, Drawing())?.table ?? ""
      let list = table.split(separator: "\n").joined(separator: "\n")
      throw Failure("\(problem) Name a shard with --master or --slot.\n\(list)")
    }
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
