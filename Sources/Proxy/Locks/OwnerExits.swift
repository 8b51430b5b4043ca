// SPDX-License-Identifier: Apache-2.0

/// Lock owners that are gone. Each is reported once none of its commands can reach Redis any more:
/// then its locks can be freed.
struct OwnerExits {
  enum Owner: Equatable {
    case process(UInt64)
    case connection(ClientID)
  }

  private struct Exit {
    let owner: Owner
    /// Another process may have the owner's connections open too: they are not waited for longer
    /// than this.
    let deadlineMilliseconds: Int64
    /// How many replies each shared link must have had; nil while connections of the owner are
    /// open.
    var marks: [(link: LinkID, count: UInt64)]?
  }

  private var exits: [Exit] = []

  private var lookedMilliseconds = Int64.min

  var isEmpty: Bool { exits.isEmpty }

  /// Whether replies that have come may settle one. A look goes through all clients: once in a
  /// millisecond is enough.
  func mustLook(at now: Int64) -> Bool { !exits.isEmpty && lookedMilliseconds != now }

  mutating func add(_ owner: Owner, deadlineMilliseconds: Int64) {
    exits.append(Exit(owner: owner, deadlineMilliseconds: deadlineMilliseconds))
  }

  /// Takes out the owners that have nothing in flight: every reply that was due when their last
  /// connection closed has come. Commands that waited to be sent again are dropped with their
  /// client, unless it is kept for a native command with steps to go: then its owner is waited for.
  mutating func takeSettled(_ links: [Link], _ clients: [Client], at now: Int64) -> [Owner] {
    lookedMilliseconds = now
    var settled: [Owner] = []
    var kept: [Exit] = []
    let absent = clients.filter { $0.isInternal && $0.isClosed && !$0.natives.isEmpty }
    for var exit in exits {
      if exit.owner.isConnected(absent) {
        exit.marks = nil
      } else if exit.marks == nil,
        exit.deadlineMilliseconds <= now || !exit.owner.isConnected(clients)
      {
        // A leased link is given up with its client. Others may wait for data on theirs for ever.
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
