// SPDX-License-Identifier: Apache-2.0

import Failover
import RESP

/// Finds the slots in which a master has keys although it neither owns nor imports them.
///
/// A Redis replica inherits the keys of an unfinished import, but not the open slot. After its
/// promotion, these keys are the only sign that the slot can become half open.
struct StrayKeyCheck {
  /// Returns the candidate slots that have keys. `ARGV` is the number of bounds of the owned slot
  /// ranges, those bounds, and then the bounds of the candidates.
  private static let search = """
    local found = {}
    for i = tonumber(ARGV[1]) + 2, #ARGV, 2 do
      for slot = tonumber(ARGV[i]), tonumber(ARGV[i + 1]) do
        if redis.call('CLUSTER', 'COUNTKEYSINSLOT', slot) > 0 then found[#found + 1] = slot end
      end
    end
    return found
    """
  /// Counting the node's own slots first keeps the usual cost at one call per slot of the cluster.
  private static let countOwned = """
    local owned = 0
    for i = 2, tonumber(ARGV[1]) + 1, 2 do
      for slot = tonumber(ARGV[i]), tonumber(ARGV[i + 1]) do
        owned = owned + redis.call('CLUSTER', 'COUNTKEYSINSLOT', slot)
      end
    end
    if owned == redis.call('DBSIZE') then return {} end

    """

  /// A search that keeps timing out must not keep the node from being used.
  private static let attemptsMax = 3

  private enum Search {
    case notRequested
    case due(attemptsLeft: Int)
    case finished
  }

  /// The process that the state below describes.
  private var runID: String?
  private var search = Search.notRequested
  private var slots = SlotSet()

  /// Returns the stray slots of a master. Known ones are checked again until their keys are gone.
  ///
  /// - Parameter maySearch: Whether to search all slots, unless this process was searched already.
  mutating func update(
    _ master: ClusterNode, runID: String, maySearch: Bool, on connection: inout KeptConnection,
    timeoutMilliseconds: Int64
  ) async throws(ConnectionError) -> SlotSet {
    if runID != self.runID { (self.runID, search) = (runID, .notRequested) }
    if maySearch, case .notRequested = search { search = .due(attemptsLeft: Self.attemptsMax) }
    var isSearch = false
    if case .due(let attemptsLeft) = search {
      isSearch = true
      search = attemptsLeft > 1 ? .due(attemptsLeft: attemptsLeft - 1) : .finished
    }
    let candidates = (isSearch ? SlotSet(0..<HashSlot.count) : slots).subtracting(master.slots)
    guard !candidates.isEmpty else {
      slots = SlotSet()
      return slots
    }
    let owned = isSearch ? Self.bounds(master.slots) : []
    let script = isSearch ? Self.countOwned + Self.search : Self.search
    // Unlike `EVAL`, this also runs while writes are paused.
    let command = ["EVAL_RO", script, "0", "\(owned.count)"] + owned + Self.bounds(candidates)
    let reply = try await connection.ask([command], timeoutMilliseconds: timeoutMilliseconds).last
    // Redis 6.2 lacks the command, and an ACL may deny it.
    guard let found = reply?.elements else { return slots.subtracting(master.slots) }
    if isSearch { search = .finished }
    slots = SlotSet()
    for case .integer(let number) in found {
      guard let slot = Int(exactly: number), candidates.contains(slot) else { continue }
      slots.insert(contentsOf: slot..<slot + 1)
    }
    return slots
  }

  private static func bounds(_ slots: SlotSet) -> [String] {
    slots.ranges.flatMap { ["\($0.lowerBound)", "\($0.upperBound - 1)"] }
  }
}
