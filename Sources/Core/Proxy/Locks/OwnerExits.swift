// SPDX-License-Identifier: Apache-2.0

/// Lock owners that are gone. Each is reported once none of its commands can still reach Redis:
/// then its locks can be freed.
struct OwnerExits {
  enum Owner: Equatable {
    case process(UInt64)
    case connection(ClientID)
  }

  private struct Exit {
    let owner: Owner
    /// Another process may share the owner's connections, so the wait for them to close is bounded.
    let deadlineMilliseconds: Int64
    /// The reply count that each shared link must reach; nil while the owner has open connections.
    var marks: [(link: LinkID, count: UInt64)]?
  }

  private var exits: [Exit] = []

  private var lookedMilliseconds = Int64.min

  var isEmpty: Bool { exits.isEmpty }

  /// Whether to check after new replies. A check visits all clients, so it runs once per
  /// millisecond.
  func mustLook(at now: Int64) -> Bool { !exits.isEmpty && lookedMilliseconds != now }

  mutating func add(_ owner: Owner, deadlineMilliseconds: Int64) {
    exits.append(Exit(owner: owner, deadlineMilliseconds: deadlineMilliseconds))
  }

  /// Removes and returns the owners whose commands in flight at their last disconnect are all
  /// answered. Deferred commands are dropped with their client, unless the client is kept for an
  /// unfinished session command, which is then awaited.
  mutating func takeSettled(_ links: [Link], _ clients: [Client], at now: Int64) -> [Owner] {
    lookedMilliseconds = now
    var settled: [Owner] = []
    var kept: [Exit] = []
    let absent = clients.filter { $0.isInternal && $0.isClosed && !$0.sessionRuns.isEmpty }
    for var exit in exits {
      if exit.owner.isConnected(absent) {
        exit.marks = nil
      } else if exit.marks == nil,
        exit.deadlineMilliseconds <= now || !exit.owner.isConnected(clients)
      {
        // A dedicated link is closed with its client, and other clients may block on theirs
        // indefinitely.
        exit.marks = links.compactMap {
          $0.isShared && !$0.queue.isEmpty ? ($0.id, $0.queue.countAtEnd) : nil
        }
      }
      if exit.marks.map({ $0.allSatisfy { isPassed($0, links) } }) ?? false {
        settled.append(exit.owner)
      } else {
        kept.append(exit)
      }
    }
    exits = kept
    return settled
  }

  private func isPassed(_ mark: (link: LinkID, count: UInt64), _ links: [Link]) -> Bool {
    links.first { $0.id == mark.link }.map { $0.queue.answeredCount >= mark.count } ?? true
  }
}

extension OwnerExits.Owner {
  fileprivate func isConnected(_ clients: [Client]) -> Bool {
    switch self {
    case .process(let key): clients.contains { $0.peer?.processKey == key }
    case .connection(let id): clients.contains { $0.id == id }
    }
  }
}
