// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import RESP
import Settings
import Wording

/// Failing requests in words, as status, top, the status page and doctor show them.
struct FailingRequests {
  let failing: RecentRequests.Failing
  /// What the cause means, and how to fix it.
  let advice: String

  /// Such as `8 of 8 recent writes failed with OOM at 10.0.0.1:6379`.
  var text: String {
    let noun = failing.isWritesOnly ? "recent write" : "recent request"
    let place = failing.nodes.isEmpty ? "" : " at \(failing.nodes.joined(separator: ", "))"
    return "\(failing.failedCount) of \(counted(Int(clamping: failing.totalCount), noun)) "
      + "failed with \(failing.cause.rawValue)\(place)"
  }

  func value(nowMilliseconds now: Int64) -> RESPValue {
    .fields([
      ("code", .text(failing.cause.rawValue)),
      ("scope", .text(failing.isWritesOnly ? "writes" : "requests")),
      ("failed", .integer(Int64(clamping: failing.failedCount))),
      ("total", .integer(Int64(clamping: failing.totalCount))),
      ("failing-ms", .integer(max(0, now - failing.sinceMilliseconds))),
      ("nodes", .array(failing.nodes.map { .text($0) })),
      ("text", .text(text)), ("advice", .text(advice)),
    ])
  }
}

extension Snapshot {
  /// Why requests are failing now, the most frequent cause first.
  var failingRequests: [FailingRequests] {
    counts.recent.failing(atMilliseconds: nowMilliseconds).map {
      FailingRequests(failing: $0, advice: $0.cause.advice(settings, node: $0.nodes.first))
    }
  }

  /// The masters at which requests are failing or being rejected.
  var failingNodes: Set<String> {
    Set(failingRequests.flatMap(\.failing.nodes) + [trouble?.node].compactMap { $0 })
  }

  /// The fix for ``trouble``, unless ``failingRequests`` has it. Rejected commands usually wait
  /// before they fail.
  var troubleAdvice: String? {
    guard let trouble, let cause = FailureCause(error: trouble.text.utf8),
      !failingRequests.contains(where: { $0.failing.cause == cause })
    else { return nil }
    return cause.advice(settings, node: trouble.node)
  }
}

extension FailureCause {
  fileprivate func advice(_ settings: Settings, node: String?) -> String {
    switch self {
    case .noMaster where settings.durability.isInSync:
      "No master accepted the requests in time, or a replica that writes need is missing. "
        + "Restore the nodes that are down."
    case .noMaster:
      "No master accepted the requests in time. Run `holdfast events` for the reason, and restore "
        + "the nodes that are down."
    case .uncertain:
      "Replies from the master were lost, so the commands may or may not have run. Check the "
        + "network, the master's log and `holdfast events`."
    case .overloaded:
      "One of Holdfast's limits was reached. `holdfast events` names the limit, and "
        + "`holdfast clients` the busiest process."
    case .unreplicated:
      "Too few replicas confirmed the writes in time. Restore the replicas that are down or "
        + "lagging, or review durability.replicas and durability.timeoutMilliseconds."
    case .tooManyClients:
      "Connections are rejected. Look for a leak with `holdfast clients`, or raise limits.clients, "
        + "or maxclients if Redis is full."
    case .outOfMemory: "Redis has reached maxmemory. Raise it, or delete data."
    case .diskError:
      "Redis cannot save its data, usually because its disk is full. Free space on that node"
        + Self.switchoverAdvice(settings, node: node)
    case .noReplicas:
      "The master has fewer replicas than min-replicas-to-write. Restore a replica."
    case .readOnly, .masterDown:
      "The node is a replica. Check its role with INFO replication, and that Holdfast's settings "
        + "lead to the master."
    case .noPermission:
      "Redis' ACL rejects the commands. Run ACL LOG on the master, and grant the missing "
        + "permission to redis.username on every node."
    case .busy: "A script is blocking Redis. Run SCRIPT KILL or FUNCTION KILL on that node."
    case .loading: "Redis is loading its data. Wait until INFO persistence shows loading:0."
    case .clusterDown:
      "The cluster does not serve these slots. Restore the nodes that are down, and run "
        + "redis-cli --cluster check."
    case .tryAgain, .moved, .ask:
      settings.cluster.isEnabled
        ? "Hash slots are being migrated. Run redis-cli --cluster check, and finish the migration."
        : "The server is a cluster node. List it in cluster.addresses instead."
    }
  }

  private static func switchoverAdvice(_ settings: Settings, node: String?) -> String {
    guard settings.redis.address == nil else { return "." }
    let shard = settings.cluster.isEnabled ? " --master \(node ?? "ADDRESS")" : ""
    return ", or promote a replica with `holdfast switchover\(shard)`."
  }
}
