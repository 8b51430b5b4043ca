// SPDX-License-Identifier: Apache-2.0
import Failover

/// The shared link that carries a client's commands. Only the methods in this file change it.
struct LinkBinding {
  fileprivate(set) var link: Link?
}

extension Upstream {
  /// The link for a client's commands. It never changes while replies to the client are due.
  func sharedLink(of client: Client) -> Link? {
    if let link = client.link {
      guard client.order.isSettled, link.isBusy, client.sessionLink == nil, client.lane == nil,
        let other = pool.lessBusy(than: link, in: client.group)
      else { return link }
      client.linkBinding.link = other
      return other
    }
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
