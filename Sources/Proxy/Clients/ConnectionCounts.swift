// SPDX-License-Identifier: Apache-2.0
import DequeModule

/// The places for clients: how many each entrance has taken, and which clients have given no
/// password yet. Clients without a place may stay for operators' commands alone.
struct Admission {
  /// A client that has given no password, and since when.
  struct Locked: Equatable {
    let id: ClientID
    let sinceMilliseconds: Int64
  }

  /// How many clients may be here beyond the limit, for operators' commands.
  static let surplusMax = 16
  /// Parts of all places, as divisors: the part that is kept for each entrance, and the part that
  /// clients without a password may take.
  private static let guaranteedPart = 8
  private static let lockedPart = 4
  private static let lockedMin = 16

  /// The part of all places that one process must leave to others, as a divisor.
  private static let sharePart = 8
  private static let shareMin = 16

  private var counts: [Entrance: Int] = [:]
  private var processCounts: [UInt64: Int] = [:]
  /// Clients by the text of their rule.
  private var ruleCounts: [String: Int] = [:]
  /// Clients that were told to go, and are not gone yet.
  private var leaving: Set<ClientID> = []
  /// Clients without a password, the oldest first. Some may have given it since, or are gone.
  private(set) var locked: [Entrance: Deque<Locked>] = [:]
  private var lockedCounts: [Entrance: Int] = [:]
  /// Clients without a place, the oldest first.
  private(set) var surplus: [ClientID] = []

  mutating func connected(_ client: Client) {
    // The daemon itself needs no place.
    if client.entrance != .inside { counts[client.entrance, default: 0] += 1 }
    if let process = client.peer?.processKey { processCounts[process, default: 0] += 1 }
  }

  mutating func gone(_ client: Client) {
    if client.entrance != .inside { counts[client.entrance, default: 0] -= 1 }
    if let process = client.peer?.processKey {
      processCounts[process, default: 1] -= 1
      if processCounts[process] == 0 { processCounts[process] = nil }
    }
    count(client, for: nil)
    leaving.remove(client.id)
    surplus.removeAll { $0 == client.id }
    if client.isLocked, !client.isSurplus { unlocked(client.entrance) }
  }

  /// Whether the client's process has more places than one process may have.
  func isShareTaken(_ client: Client, of placesMax: Int) -> Bool {
    guard let process = client.peer?.processKey, placesMax >= Self.shareMin else { return false }
    return processCounts[process, default: 0] > placesMax - placesMax / Self.sharePart
  }

  /// Counts a client for this rule, and no more for another one; nil: for none.
  mutating func count(_ client: Client, for rule: AccessPolicy.Rule?) {
    if let former = client.countedRule { ruleCounts[former, default: 1] -= 1 }
    client.countedRule = rule?.text
    if let rule { ruleCounts[rule.text, default: 0] += 1 }
  }

  /// Whether a rule has as many connections as it allows, or more.
  func isFull(_ rule: AccessPolicy.Rule) -> Bool {
    rule.connectionsMax.map { ruleCounts[rule.text, default: 0] >= $0 } ?? false
  }

  mutating func toldToGo(_ id: ClientID) { leaving.insert(id) }

  // MARK: Without a password

  mutating func locked(_ client: Client) {
    lockedCounts[client.entrance, default: 0] += 1
    locked[client.entrance, default: []].append(
      Locked(id: client.id, sinceMilliseconds: client.lockedMilliseconds))
  }

  mutating func unlocked(_ entrance: Entrance) { lockedCounts[entrance, default: 0] -= 1 }

  /// Takes out the client without a password that came first at an entrance. Nil: there is none, or
  /// it is `newcomer`.
  mutating func takeOldestLocked(_ entrance: Entrance, but newcomer: ClientID? = nil) -> Locked? {
    guard newcomer == nil || locked[entrance]?.first?.id != newcomer else { return nil }
    return locked[entrance]?.popFirst()
  }

  func hasTooManyLocked(_ entrance: Entrance, of placesMax: Int) -> Bool {
    lockedCounts[entrance, default: 0] > max(Self.lockedMin, placesMax / Self.lockedPart)
  }

  // MARK: Places

  /// Whether there are more clients than the places that an entrance may use.
  ///
  /// - Parameter isShared: There is another entrance, whose share is kept free.
  func isOverfull(_ entrance: Entrance, of placesMax: Int, isShared: Bool) -> Bool {
    let total = counts.values.reduce(0, +) - leaving.count - surplus.count
    guard total <= placesMax else { return true }
    guard isShared else { return false }
    let others = counts.reduce(0) { $0 + ($1.key == entrance ? 0 : $1.value) }
    return total - others > placesMax - max(0, placesMax / Self.guaranteedPart - others)
  }

  mutating func addSurplus(_ id: ClientID) { surplus.append(id) }

  mutating func removeSurplus(_ id: ClientID) { surplus.removeAll { $0 == id } }
}
