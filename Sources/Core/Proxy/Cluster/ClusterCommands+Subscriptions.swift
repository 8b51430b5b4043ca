// SPDX-License-Identifier: Apache-2.0
import DequeModule
import RESP

// All subscriptions of a client share one dedicated connection, and therefore one shard.
extension ClusterCommands {
  /// Whether Redis has yet to answer one of the client's subscription commands.
  func awaitsConfirmation(_ client: Client) -> Bool {
    guard client.pinned.stream != .none, let link = client.dedicatedLink.flatMap({ links[$0] })
    else {
      return false
    }
    return link.queue.entries.contains { $0.kind == .marker }
  }

  /// Answers an `SUNSUBSCRIBE` that the client's shard would redirect, and that changes nothing.
  /// Returns nil for any other command.
  func unsubscribeOnOtherShard(
    _ client: Client, _ index: CommandIndex, _ arguments: RequestArguments
  ) -> Disposition? {
    guard client.pinned.stream != .none, table[index].name == "SUNSUBSCRIBE",
      case .slot(let slot, _) = cluster.planner.keys(of: index, arguments),
      cluster.map.shard(of: .slot(slot)) != client.upstream.id.index
    else { return nil }
    let subscriptions = client.pinned.subscriptions
    for position in 1..<arguments.count {
      if subscriptions.shardChannels.contains(Array(arguments[position])) { return nil }
    }
    dedicated.answerUnsubscribe(client, "sunsubscribe", arguments, count: subscriptions.shardCount)
    return .done
  }
}
