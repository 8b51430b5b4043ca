// SPDX-License-Identifier: Apache-2.0
import DequeModule

/// Counts connections by listener, process and access rule, and queues the unauthenticated and
/// reserved ones for eviction.
struct ConnectionCounts {
  struct Unauthenticated: Equatable {
    let id: ClientID
    let sinceMilliseconds: Int64
  }

  /// How many connections are allowed over the limit, for operators' commands.
  static let reservedMax = 16
  /// Shares of the limit, as divisors: what each listener is guaranteed, and what unauthenticated
  /// clients may use.
  private static let guaranteedPart = 8
  private static let unauthenticatedPart = 4
  private static let unauthenticatedMin = 16

  /// The share of the limit that one process must leave to others, as a divisor.
  private static let sharePart = 8
  private static let shareMin = 16

  private var counts: [ListenerKind: Int] = [:]
  private var processCounts: [UInt64: Int] = [:]
  private var ruleCounts: [String: Int] = [:]
  /// Clients that were evicted and have not disconnected yet.
  private var leaving: Set<ClientID> = []
  /// Oldest first. An entry may outlive its client's authentication or connection.
  private(set) var unauthenticated: [ListenerKind: Deque<Unauthenticated>] = [:]
  private var unauthenticatedCounts: [ListenerKind: Int] = [:]
  /// Clients over the limit, oldest first.
  private(set) var reserved: [ClientID] = []

  mutating func connected(_ client: Client) {
    // The daemon's internal clients do not count.
    if client.listenerKind != .inside { counts[client.listenerKind, default: 0] += 1 }
    if let process = client.peer?.processKey { processCounts[process, default: 0] += 1 }
  }

  mutating func gone(_ client: Client) {
    if client.listenerKind != .inside { counts[client.listenerKind, default: 0] -= 1 }
    if let process = client.peer?.processKey {
      processCounts[process, default: 1] -= 1
      if processCounts[process] == 0 { processCounts[process] = nil }
    }
    count(client, for: nil)
    leaving.remove(client.id)
    reserved.removeAll { $0 == client.id }
    if client.admission.isRestricted, !client.admission.isReserved {
      removeUnauthenticated(client.listenerKind)
    }
  }

  /// Whether the client's process has more connections than one process may have.
  func isShareTaken(_ client: Client, of limit: Int) -> Bool {
    guard let process = client.peer?.processKey, limit >= Self.shareMin else { return false }
    return processCounts[process, default: 0] > limit - limit / Self.sharePart
  }

  mutating func count(_ client: Client, for rule: AccessPolicy.Rule?) {
    if let former = client.countedRule { ruleCounts[former, default: 1] -= 1 }
    client.countedRule = rule?.text
    if let rule { ruleCounts[rule.text, default: 0] += 1 }
  }

  func isFull(_ rule: AccessPolicy.Rule) -> Bool {
    rule.connectionsMax.map { ruleCounts[rule.text, default: 0] >= $0 } ?? false
  }

  mutating func markLeaving(_ id: ClientID) { leaving.insert(id) }

  // MARK: Unauthenticated clients

  mutating func addUnauthenticated(_ client: Client) {
    unauthenticatedCounts[client.listenerKind, default: 0] += 1
    unauthenticated[client.listenerKind, default: []].append(
      Unauthenticated(id: client.id, sinceMilliseconds: client.admission.restrictedMilliseconds))
  }

  mutating func removeUnauthenticated(_ listenerKind: ListenerKind) {
    unauthenticatedCounts[listenerKind, default: 0] -= 1
  }

  /// Returns nil if the listener has no unauthenticated client, or if the oldest is `newcomer`.
  mutating func takeOldestUnauthenticated(
    _ listenerKind: ListenerKind, but newcomer: ClientID? = nil
  )
    -> Unauthenticated?
  {
    guard newcomer == nil || unauthenticated[listenerKind]?.first?.id != newcomer else {
      return nil
    }
    return unauthenticated[listenerKind]?.popFirst()
  }

  func hasTooManyUnauthenticated(_ listenerKind: ListenerKind, of limit: Int) -> Bool {
    unauthenticatedCounts[listenerKind, default: 0]
      > max(Self.unauthenticatedMin, limit / Self.unauthenticatedPart)
  }

  // MARK: Limits

  /// Whether a listener has more clients than it may have.
  ///
  /// - Parameter isShared: Whether the other listener's guaranteed share must be kept free.
  func isOverfull(_ listenerKind: ListenerKind, of limit: Int, isShared: Bool) -> Bool {
    let total = counts.values.reduce(0, +) - leaving.count - reserved.count
    guard total <= limit else { return true }
    guard isShared else { return false }
    let others = counts.reduce(0) { $0 + ($1.key == listenerKind ? 0 : $1.value) }
    return total - others > limit - max(0, limit / Self.guaranteedPart - others)
  }

  mutating func addReserved(_ id: ClientID) { reserved.append(id) }

  mutating func removeReserved(_ id: ClientID) { reserved.removeAll { $0 == id } }
}
