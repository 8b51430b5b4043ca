// SPDX-License-Identifier: Apache-2.0
import RESP

// Which clients get a place when there are as many as there may be. Clients that have not given the
// password make room, and each entrance has a share of its own. Operators always get in: that is
// when they are needed.
extension Shard {
  /// How long a client may go without giving the password, or stay without a place.
  private static let lockedMilliseconds: Int64 = 10_000

  static let isFull = "ERR max number of clients reached"

  /// Gives a new client its place, or not.
  func admitToPlace(_ client: Client) {
    budget.places.connected(client)
    if client.isLocked { budget.places.locked(client) }
    guard !budget.places.isShareTaken(client, of: configuration.clientsMax) else {
      noteClientRefused(client, "limits.clients (per-process share)")
      reply(client) { $0.writeError(Self.isFull) }
      return close(client)
    }
    if budget.places.hasTooManyLocked(client.entrance, of: configuration.clientsMax) {
      _ = closeOldestLocked(client.entrance, but: client.id)
    }
    guard isOverfull(client.entrance), !makeRoom(for: client) else { return }
    guard client.entrance == .socket else { return refuseForWantOfRoom(client) }
    keepAsSurplus(client)
  }

  /// Lets a client in without a place: it may ask what operators ask.
  private func keepAsSurplus(_ client: Client) {
    if client.isLocked { budget.places.unlocked(client.entrance) }
    client.isSurplus = true
    client.isLocked = true
    client.scanner = RequestScanner(limits: Client.lockedLimits)
    budget.places.addSurplus(client.id)
    if budget.places.surplus.count > Admission.surplusMax { closeOldestSurplus() }
  }

  func isOverfull(_ entrance: Entrance) -> Bool {
    entrance != .inside
      && budget.places.isOverfull(
        entrance, of: configuration.clientsMax, isShared: configuration.guarded.contains(.tcp))
  }

  /// Whether a client without a place has to go on without one.
  func isWithoutPlace(_ client: Client) -> Bool {
    isOverfull(client.entrance) || client.rule.map(budget.places.isFull) ?? false
  }

  /// Closes clients that have not given the password until there is a place. False: there are too
  /// few of them.
  private func makeRoom(for client: Client) -> Bool {
    let candidates: [Entrance] = client.entrance == .tcp ? [.tcp] : [.tcp, .socket]
    while isOverfull(client.entrance) {
      guard candidates.contains(where: { closeOldestLocked($0, but: client.id) }) else {
        return false
      }
    }
    return true
  }

  private func closeOldestLocked(_ entrance: Entrance, but newcomer: ClientID) -> Bool {
    while let oldest = budget.places.takeOldestLocked(entrance, but: newcomer) {
      guard let client = stillLocked(oldest), !isOpenToOperators(client, .console) else { continue }
      refuseForWantOfRoom(client)
      return true
    }
    return false
  }

  private func stillLocked(_ entry: Admission.Locked) -> Client? {
    guard let client = clients[entry.id], client.isLocked, !client.isClosed, !client.isSurplus,
      client.lockedMilliseconds == entry.sinceMilliseconds
    else { return nil }
    return client
  }

  /// Closes the oldest client without a place; operators go last.
  private func closeOldestSurplus() {
    let all = budget.places.surplus.compactMap { clients[$0] }
    let oldest = all.dropLast().first { !isOpenToOperators($0, .console) } ?? all.first
    if let oldest { refuseForWantOfRoom(oldest) }
  }

  private func refuseForWantOfRoom(_ client: Client) {
    refusePlace(client)
    close(client)
  }

  /// Tells a client that there is no place for it; the caller ends its connection.
  func refusePlace(_ client: Client) {
    budget.places.removeSurplus(client.id)
    budget.places.toldToGo(client.id)
    noteClientRefused(client, "limits.clients")
    reply(client) { $0.writeError(Self.isFull) }
  }

  /// Closes clients that do not give the password in time, or stay without a place: they take room
  /// that others need.
  func closeLockedClients() {
    for entrance in Entrance.allCases {
      while let oldest = budget.places.locked[entrance]?.first {
        guard let client = stillLocked(oldest) else {
          _ = budget.places.takeOldestLocked(entrance)
          continue
        }
        guard now - client.lockedMilliseconds > Self.lockedMilliseconds else { break }
        _ = budget.places.takeOldestLocked(entrance)
        // The client has given a password, which waits to be looked at.
        if client.block == .guess {
          client.lockedMilliseconds = now
          budget.places.unlocked(entrance)
          budget.places.locked(client)
          continue
        }
        guard !isOpenToOperators(client, .console) else { continue }
        noteClientRefused(client, "the authentication timeout (\(Self.lockedMilliseconds) ms)")
        close(client)
      }
    }
    for id in budget.places.surplus {
      guard let client = clients[id], now - client.lockedMilliseconds > Self.lockedMilliseconds,
        !isOpenToOperators(client, .console)
      else { continue }
      refuseForWantOfRoom(client)
    }
  }

  /// Finds a new client's access rule. Returns an error if the client may not connect.
  func admit(_ client: Client) -> String? {
    findRule(client, groups: client.peer?.groups ?? [])
    guard let rule = client.rule, let most = rule.connectionsMax, !client.isSurplus else {
      return nil
    }
    guard budget.places.isFull(rule) else {
      budget.places.count(client, for: rule)
      return nil
    }
    guard isOpenToOperators(client, .console) else {
      return noteAccessRefused(client, rule, "more than \(most) connections")
    }
    keepAsSurplus(client)
    return nil
  }

  /// Applies the access rule that names a client, if there is one.
  func applyRule(_ client: Client, groups: [UInt32]) {
    findRule(client, groups: groups)
    if !client.isSurplus { budget.places.count(client, for: client.rule) }
  }

  private func findRule(_ client: Client, groups: [UInt32]) {
    client.rule = configuration.access?.enforcedRule(for: client.peer, groups: groups)
    client.requestsMax = min(configuration.inFlightPerClientMax, client.rule?.requestsMax ?? .max)
    client.bytesMax = min(configuration.inFlightBytesPerClientMax, client.rule?.bytesMax ?? .max)
  }
}
