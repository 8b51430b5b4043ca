// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Failover
import Glibc
import Platform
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
    let latest = try connection.ask(["HOLDFAST.FAILOVERS", "1"]).elements?.first
    let before: Int64 = latest.map { Fields($0).number("number") } ?? 0
    let request: [String] = ["HOLDFAST.DRILL", "PLANNED", old] + (force ? ["LAGGING"] : [])
    return try format.withProgress("Waiting for the replica's promotion") { progress in
      _ = try connection.ask(request)
      return try Self.report(from: old, after: before, connection, progress)
    }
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

  /// Waits for the report of this master's failover. Other shards may fail over meanwhile.
  private static func report(
    from old: String, after before: Int64, _ connection: DaemonConnection, _ progress: Progress?
  ) throws -> RESPValue {
    let end = HostClock.uptimeMilliseconds + shardSecondsMax * 1000
    while HostClock.uptimeMilliseconds < end {
      usleep(50_000)
      let reports: [RESPValue] = try connection.ask(["HOLDFAST.FAILOVERS"]).elements ?? []
      for report in reports {
        let fields = Fields(report)
        if fields.number("number") > before, fields.text("old") == old { return report }
      }
      progress?.refresh()
    }
    throw Failure(
      "No replica replaced \(old) within \(shardSecondsMax) s. A replica gives up if it cannot "
        + "catch up and win the election in 5 s. Check 'holdfast status' and the replica's log.")
  }
}
