// SPDX-License-Identifier: Apache-2.0

/// The effects of one failover on a worker's requests.
package struct FailoverStatistics: Sendable, Equatable {
  /// The maximum number of individual waits that are kept.
  static let waitsMax = 20_000

  /// The individual waits, in milliseconds and in no particular order.
  package private(set) var waits: [Int32] = []
  /// How many requests waited.
  package private(set) var waited = 0
  /// The longest wait, in milliseconds.
  package private(set) var longestMilliseconds: Int64 = 0
  /// Commands retried because their connection was lost before the reply.
  package var resent = 0
  /// Commands answered `UNCERTAIN`.
  package var uncertain = 0
  /// Commands answered `NOMASTER`.
  package var noMaster = 0
  /// Commands answered `OVERLOADED`.
  package var overloaded = 0
  /// Writes that replicas did not confirm in time. Most are answered `UNREPLICATED`.
  package var unreplicated = 0
  /// Connections of queue consumers that were closed because a reply was lost.
  package var closedBlocked = 0
  /// Stamped writes in doubt that were retried or kept, and those that stayed uncertain.
  var resolved = 0
  var unresolved = 0
  /// How often a request that was already counted waited again.
  private var extendedWaits = 0
  /// Writes acknowledged by a provisional generation that was abandoned.
  package internal(set) var possiblyLost = ProvisionalWrites()

  /// Creates statistics with all counts at zero.
  package init() {}

  /// The sum of all counts, which increases with each event.
  var total: Int {
    waited + resent + uncertain + noMaster + overloaded + unreplicated + closedBlocked
      + possiblyLost.count + resolved + unresolved + extendedWaits
  }

  mutating func addWait(_ milliseconds: Int64) {
    waited += 1
    longestMilliseconds = max(longestMilliseconds, milliseconds)
    if waits.count < Self.waitsMax { waits.append(Int32(clamping: milliseconds)) }
  }

  /// Raises an element of ``waits`` to the whole time that its request has now waited.
  mutating func extendWait(at index: Int, to milliseconds: Int64) {
    guard waits.indices.contains(index), milliseconds > waits[index] else { return }
    extendedWaits += 1
    longestMilliseconds = max(longestMilliseconds, milliseconds)
    waits[index] = Int32(clamping: milliseconds)
  }

  mutating func add(_ writes: ProvisionalWrites) { possiblyLost.add(writes) }

  /// What was added since `earlier`, without ``possiblyLost``.
  func without(_ earlier: FailoverStatistics) -> FailoverStatistics {
    var later = self
    later.waits.removeFirst(min(earlier.waits.count, waits.count))
    later.waited -= earlier.waited
    later.extendedWaits -= earlier.extendedWaits
    later.longestMilliseconds = later.waits.max().map { Int64($0) } ?? 0
    later.resent -= earlier.resent
    later.uncertain -= earlier.uncertain
    later.noMaster -= earlier.noMaster
    later.overloaded -= earlier.overloaded
    later.unreplicated -= earlier.unreplicated
    later.resolved -= earlier.resolved
    later.unresolved -= earlier.unresolved
    later.closedBlocked -= earlier.closedBlocked
    later.possiblyLost = ProvisionalWrites()
    return later
  }

  /// Returns the wait at a percentile, in milliseconds, or 0 if no request waited.
  package func wait(percentile: Double) -> Int64 {
    guard !waits.isEmpty else { return 0 }
    let sorted = waits.sorted()
    let rank = Int((percentile / 100 * Double(sorted.count)).rounded(.up)) - 1
    return Int64(sorted[max(0, min(rank, sorted.count - 1))])
  }

  /// Adds another worker's statistics.
  package static func += (left: inout FailoverStatistics, right: FailoverStatistics) {
    left.waits += right.waits.prefix(Self.waitsMax - left.waits.count)
    left.waited += right.waited
    left.longestMilliseconds = max(left.longestMilliseconds, right.longestMilliseconds)
    left.resent += right.resent
    left.uncertain += right.uncertain
    left.noMaster += right.noMaster
    left.overloaded += right.overloaded
    left.unreplicated += right.unreplicated
    left.resolved += right.resolved
    left.unresolved += right.unresolved
    left.closedBlocked += right.closedBlocked
    left.possiblyLost.add(right.possiblyLost)
  }
}
