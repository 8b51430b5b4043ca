// SPDX-License-Identifier: Apache-2.0
import Failover

/// The shared link that carries a client's commands. Only the methods in this file change it.
struct LinkBinding {
  fileprivate(set) var link: Link?
}

extension Upstream {
  /// The link for a client's commands. It never changes while replies to the client are due.
  ///
  /// - Parameter isWrite: Whether the next command writes, so that it may use a write link.
  @inline(__always) func sharedLink(of client: Client, isWrite: Bool = false) -> Link? {
    guard let link = client.link ?? bindToGroup(client) else { return nil }
    let replicas = isWrite ? client.durability.replicas : nil
    guard replicas != nil || link.isForWrites || client.order.isSettled && link.isBusy else {
      return link
    }
    return chooseLink(for: client, on: link, writingTo: replicas)
  }

  @inline(never)
  private func chooseLink(
    for client: Client, on link: Link, writingTo replicas: ReplicaChoice?
  ) -> Link? {
    if client.order.isSettled, !mayStillExecute(client) {
      if replicas != nil, let writeLink = writeLink(for: client.group) {
        client.linkBinding.link = writeLink
      } else if link.isForWrites {
        return bindToGroup(client)
      } else if link.isBusy, client.sessionLink == nil, client.lane == nil {
        client.linkBinding.link = pool.lessBusy(than: link, in: client.group) ?? link
      }
    }
    if let replicas {
      client.link?.upcomingReplicas = replicas
      groupCommit.wrote(&client.commitMember, atMicroseconds: context.meter.nowMicroseconds)
    }
    return client.link
  }

  @inline(never) private func bindToGroup(_ client: Client) -> Link? {
    let key = client.group
    if pool.group(key) == nil, view.isServing, pool.databases.mayAsk(key, now: now) {
      addGroup(key)
    }
    guard let group = pool.group(key), !group.isEmpty else { return nil }
    client.linkBinding.link = group[client.linkChoice % group.count]
    return client.link
  }

  /// Makes the client's next command choose a link again, as it must after its database, protocol
  /// version or shard has changed.
  func unbindLink(of client: Client) { client.linkBinding.link = nil }
}
