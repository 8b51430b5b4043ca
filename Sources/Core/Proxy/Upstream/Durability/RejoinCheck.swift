// SPDX-License-Identifier: Apache-2.0
import RESP

/// Finds out whether a cluster's new master has every write of the master that it replaced.
///
/// A switchover pauses writes on the old master, including the ``Barrier``'s, so its last writes
/// cannot be confirmed there. But it then rejoins as a replica, and the new master grants a partial
/// resynchronization only if it has the old master's whole history (`replication.c`,
/// `masterTryPartialResynchronization`). A full one clears `master_replid2`.
struct RejoinCheck {
  enum Result { case unknown, hasAllWrites, mayLackWrites }

  /// After a switchover, the old master rejoins within a few round trips. One that is cut off from
  /// the cluster never does, and must not delay the failover. Replies are counted instead of time,
  /// because a busy node is slow at both.
  private static let repliesAsMasterMax = 5
  private static let repliesMax = 25

  private(set) var result = Result.unknown
  /// The connection with the unanswered `INFO`, and its ``InFlightQueue/answeredCount`` then.
  private(set) var question: (link: LinkID, number: UInt64)?
  private var replyCount = 0

  mutating func asked(on link: LinkID, number: UInt64) { question = (link, number) }

  /// Notes the reply to one of the daemon's own commands.
  mutating func answered(on link: LinkID, number: UInt64, _ reply: UnsafeRawBufferPointer) {
    guard let asked = question, asked.link == link, asked.number == number else { return }
    question = nil
    replyCount += 1
    let info = RESPValue(reply: reply) ?? .null
    if info.infoField("master_link_status") == "up" {
      let isPartial = info.infoField("master_replid2")?.contains { $0 != "0" } ?? false
      result = isPartial ? .hasAllWrites : .mayLackWrites
    } else if replyCount
      >= (info.infoField("role") == "slave" ? Self.repliesMax : Self.repliesAsMasterMax)
    {
      result = .mayLackWrites
    }
  }
}

extension Upstream {
  /// Whether replies are held that a ``RejoinCheck`` of the current master could still save.
  var awaitsRejoin: Bool {
    rejoin.result == .unknown && held.items.contains { $0.facts.purpose == .write }
      && pool.all.contains { $0.isShared && $0.isReady }
  }

  /// Asks the master, which has been replaced, for its replication state.
  func askAboutRejoin() {
    guard awaitsRejoin, rejoin.question.flatMap({ links[$0.link] }) == nil,
      let link = pool.all.first(where: { $0.isShared && $0.isReady })
    else { return }
    rejoin.asked(on: link.id, number: link.queue.countAtEnd)
    ReplicationProgress.command.withUnsafeBytes {
      enqueue($0, .nobody, 0, .own, on: link)
    }
  }
}
