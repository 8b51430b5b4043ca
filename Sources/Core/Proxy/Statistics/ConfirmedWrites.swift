// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// The end of a shard's history, as far as replicas have confirmed it to this host.
///
/// An append-only file has no replication ID or offset, so only stamps can show what it has kept.
package struct ConfirmedWrites: Sendable, Equatable {
  /// The stored form of a ``Stamp``.
  package struct Mark: Sendable, Equatable {
    package let database: Int
    package let key: String
    package let writer: String
    package let counter: String
    package let number: Int64

    package init(database: Int, key: String, writer: String, counter: String, number: Int64) {
      (self.database, self.key, self.writer) = (database, key, writer)
      (self.counter, self.number) = (counter, number)
    }
  }

  /// What a new master has of these writes.
  package enum Finding: Sendable, Equatable {
    /// The master has all writes, except that the last `uncheckedCount` could not be checked. The
    /// count is nil if it is unknown.
    case kept(uncheckedCount: Int?)
    /// The master has the history, but not its last writes.
    case tailLost
    /// The master may have loaded all writes from an append-only file, but no stamp can show that.
    case unverifiable
    /// The check adds nothing to what the replication IDs show.
    case inconclusive
  }

  /// Workers read the clock only once per iteration.
  private static let clockMarginMilliseconds: Int64 = 1000
  /// Allows for the clocks of the other hosts, which prune the stamps.
  private static let freshMilliseconds: Int64 = StampKey.lifetimeMilliseconds * 9 / 10

  package var marks: [Mark]
  /// The confirmed writes that no mark covers; nil if the daemon may have confirmed more.
  package var uncoveredCount: Int?
  /// For one worker: when its latest mark was issued, and when its last write was confirmed.
  var coveredMilliseconds = Int64.min
  var lastMilliseconds = Int64.min

  package init(marks: [Mark] = [], uncoveredCount: Int? = nil) {
    (self.marks, self.uncoveredCount) = (marks, uncoveredCount)
  }

  /// Combines the workers' writes. A worker is left out if another worker's mark covers its writes,
  /// because its own marks may expire.
  package init(ofWorkers workers: [ConfirmedWrites]) {
    let covered: Int64 = workers.map(\.coveredMilliseconds).max() ?? .min
    let recent = workers.filter { $0.lastMilliseconds + Self.clockMarginMilliseconds >= covered }
    self.init(
      marks: recent.flatMap(\.marks),
      uncoveredCount: recent.compactMap(\.uncoveredCount).reduce(0, +))
  }

  /// The commands to send to the new master on a new connection.
  package var queries: [[String]] {
    var (commands, database): ([[String]], Int) = ([["INFO", "persistence"]], 0)
    for mark in marks {
      if mark.database != database { commands.append(["SELECT", "\(mark.database)"]) }
      database = mark.database
      commands.append(["ZMSCORE", mark.key, mark.writer, mark.counter])
    }
    return commands
  }

  /// Interprets the replies to ``queries``. Returns nil if the master cannot answer yet.
  package func finding(in replies: [RESPValue], wallMilliseconds now: Int64) -> Finding? {
    for case .error(let text) in replies {
      if ["LOADING", "CLUSTERDOWN", "BUSY"].contains(where: { text.hasPrefix($0) }) { return nil }
    }
    let lookups: [RESPValue] = zip(queries, replies).filter { $0.0.first == "ZMSCORE" }.map(\.1)
    var (presentCount, isWriterLost) = (0, false)
    for (mark, reply) in zip(marks, lookups) {
      guard let scores = reply.elements, scores.count == 2 else { continue }
      guard scores[0].score != nil else {
        if now - mark.number / 1000 < Self.freshMilliseconds { isWriterLost = true }
        continue
      }
      guard scores[1].score ?? 0 >= Double(mark.number) else { return .tailLost }
      presentCount += 1
    }
    if presentCount > 0, presentCount == marks.count {
      return .kept(uncheckedCount: uncoveredCount)
    }
    let hasFile: Bool = replies.first?.infoField("aof_enabled") == "1"
    return hasFile && !isWriterLost ? .unverifiable : .inconclusive
  }
}
