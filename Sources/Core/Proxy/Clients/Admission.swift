// SPDX-License-Identifier: Apache-2.0
import RESP

/// Enforces the connection limits, and tracks which clients may send all commands.
///
/// Unauthenticated clients are evicted to make room, and each listener has a guaranteed share.
/// Operators always get a reserved connection, because they are needed most when the daemon is
/// full.
final class Admission: WorkerComponent {
  /// A client's standing. Only ``Admission`` changes it.
  struct Status {
    /// Whether the client is limited to a few commands: it is unauthenticated or reserved.
    fileprivate(set) var isRestricted: Bool
    /// Whether the client is over the connection limit, and may send only operators' commands.
    fileprivate(set) var isReserved = false
    /// Whether its file descriptor belongs to the daemon's reserve, so that it is never promoted.
    fileprivate var usesReservedDescriptor = false
    fileprivate(set) var restrictedMilliseconds: Int64
    /// The access rule; nil allows everything except administration.
    @Rare fileprivate(set) var rule: AccessPolicy.Rule?
    var hasRule: Bool { _rule.isPresent }
    /// Limits on the client's unanswered commands.
    fileprivate(set) var requestsMax: Int
    fileprivate(set) var bytesMax: Int

    init(_ listenerKind: ListenerKind, _ configuration: ProxyConfiguration, at now: Int64) {
      isRestricted = configuration.guarded.contains(listenerKind)
      restrictedMilliseconds = now
      requestsMax = configuration.inFlightPerClientMax
      bytesMax = configuration.inFlightBytesPerClientMax
    }
  }

  let context: WorkerContext
  private let access: AccessControl
  private var counts = ConnectionCounts()

  init(context: WorkerContext) {
    self.context = context
    access = AccessControl(context: context)
  }

  /// How long a client may stay unauthenticated or on a reserved connection.
  private static let restrictedMilliseconds: Int64 = 10_000

  static let isFull = "ERR max number of clients reached"
  static let descriptorLimit = "the open file limit (LimitNOFILE= or ulimit -n)"

  func admitWithinLimits(_ client: Client) {
    counts.connected(client)
    if client.admission.isRestricted { counts.addUnauthenticated(client) }
    guard !counts.isShareTaken(client, of: configuration.clientsMax) else {
      context.noteClientRefused(client, "limits.clients (per-process share)")
      context.reply(client) { $0.writeError(Self.isFull) }
      return context.close(client)
    }
    if counts.hasTooManyUnauthenticated(client.listenerKind, of: configuration.clientsMax) {
      _ = evictOldestUnauthenticated(client.listenerKind, but: client.id)
    }
    guard isOverfull(client.listenerKind), !makeRoom(for: client) else { return }
    guard client.listenerKind == .socket else { return evict(client) }
    admitAsReserved(client)
  }

  /// Refuses a client that holds a reserved file descriptor, unless it may be an operator.
  func restrictForDescriptor(_ client: Client) {
    client.admission.usesReservedDescriptor = true
    guard client.listenerKind == .socket else { return evict(client) }
    guard !client.admission.isReserved else { return }
    counts.count(client, for: nil)
    admitAsReserved(client)
  }

  /// Admits a client over the limit, for operators' commands only.
  private func admitAsReserved(_ client: Client) {
    if client.admission.isRestricted { counts.removeUnauthenticated(client.listenerKind) }
    client.admission.isReserved = true
    client.admission.isRestricted = true
    client.scanner = RequestScanner(limits: Client.restrictedLimits)
    counts.addReserved(client.id)
    if counts.reserved.count > ConnectionCounts.reservedMax { evictOldestReserved() }
  }

  private func isOverfull(_ listenerKind: ListenerKind) -> Bool {
    listenerKind != .inside
      && counts.isOverfull(
        listenerKind, of: configuration.clientsMax, isShared: configuration.guarded.contains(.tcp))
  }

  private func isOverLimit(_ client: Client) -> Bool {
    client.admission.usesReservedDescriptor || isOverfull(client.listenerKind)
      || client.admission.rule.map(counts.isFull) ?? false
  }

  /// Evicts unauthenticated clients until there is room. Returns false if there are too few.
  private func makeRoom(for client: Client) -> Bool {
    let candidates: [ListenerKind] = client.listenerKind == .tcp ? [.tcp] : [.tcp, .socket]
    while isOverfull(client.listenerKind) {
      guard candidates.contains(where: { evictOldestUnauthenticated($0, but: client.id) }) else {
        return false
      }
    }
    return true
  }

  private func evictOldestUnauthenticated(_ listenerKind: ListenerKind, but newcomer: ClientID)
    -> Bool
  {
    while let oldest = counts.takeOldestUnauthenticated(listenerKind, but: newcomer) {
      guard let client = stillUnauthenticated(oldest), !access.isOpenToOperators(client, .console)
      else { continue }
      evict(client)
      return true
    }
    return false
  }

  private func stillUnauthenticated(_ entry: ConnectionCounts.Unauthenticated) -> Client? {
    guard let client = clients[entry.id], client.admission.isRestricted, !client.isClosed,
      !client.admission.isReserved,
      client.admission.restrictedMilliseconds == entry.sinceMilliseconds
    else { return nil }
    return client
  }

  /// Operators are evicted last.
  private func evictOldestReserved() {
    let all = counts.reserved.compactMap { clients[$0] }
    let oldest = all.dropLast().first { !access.isOpenToOperators($0, .console) } ?? all.first
    if let oldest { evict(oldest) }
  }

  private func evict(_ client: Client) {
    refuseAsFull(client)
    context.close(client)
  }

  /// Sends the error for a full server. The caller closes the connection.
  func refuseAsFull(_ client: Client) {
    counts.removeReserved(client.id)
    counts.markLeaving(client.id)
    context.noteClientRefused(
      client, client.admission.usesReservedDescriptor ? Self.descriptorLimit : "limits.clients")
    context.reply(client) { $0.writeError(Self.isFull) }
  }

  /// Closes clients that have been unauthenticated or reserved for too long.
  func closeExpired() {
    for listenerKind in ListenerKind.allCases {
      while let oldest = counts.unauthenticated[listenerKind]?.first {
        guard let client = stillUnauthenticated(oldest) else {
          _ = counts.takeOldestUnauthenticated(listenerKind)
          continue
        }
        guard now - client.admission.restrictedMilliseconds > Self.restrictedMilliseconds else {
          break
        }
        _ = counts.takeOldestUnauthenticated(listenerKind)
        // The client has sent a password that has not been checked yet.
        if client.block == .password {
          client.admission.restrictedMilliseconds = now
          counts.removeUnauthenticated(listenerKind)
          counts.addUnauthenticated(client)
          continue
        }
        guard !access.isOpenToOperators(client, .console) else { continue }
        context.noteClientRefused(
          client, "the authentication timeout (\(Self.restrictedMilliseconds) ms)")
        context.close(client)
      }
    }
    for id in counts.reserved {
      guard let client = clients[id],
        now - client.admission.restrictedMilliseconds > Self.restrictedMilliseconds,
        !access.isOpenToOperators(client, .console)
      else { continue }
      evict(client)
    }
  }

  /// Finds a new client's access rule. Returns an error if the client may not connect.
  func admit(_ client: Client) -> String? {
    findRule(client, groups: client.peer?.groups ?? [])
    guard let rule = client.admission.rule, let most = rule.connectionsMax,
      !client.admission.isReserved
    else { return nil }
    guard counts.isFull(rule) else {
      counts.count(client, for: rule)
      return nil
    }
    guard access.isOpenToOperators(client, .console) else {
      return access.noteAccessRefused(client, rule, "more than \(most) connections")
    }
    admitAsReserved(client)
    return nil
  }

  func applyRule(_ client: Client, groups: [UInt32]) {
    findRule(client, groups: groups)
    if !client.admission.isReserved { counts.count(client, for: client.admission.rule) }
  }

  private func findRule(_ client: Client, groups: [UInt32]) {
    client.admission.rule = configuration.access?.enforcedRule(for: client.peer, groups: groups)
    client.admission.requestsMax = min(
      configuration.inFlightPerClientMax, client.admission.rule?.requestsMax ?? .max)
    client.admission.bytesMax = min(
      configuration.inFlightBytesPerClientMax, client.admission.rule?.bytesMax ?? .max)
  }

  /// Turns a reserved connection into a regular one if there is room now. Returns whether it did.
  func promote(_ client: Client) -> Bool {
    counts.removeReserved(client.id)
    guard isOverLimit(client) else {
      client.admission.isReserved = false
      counts.count(client, for: client.admission.rule)
      client.admission.isRestricted = configuration.guarded.contains(client.listenerKind)
      client.admission.restrictedMilliseconds = now
      if client.admission.isRestricted {
        counts.addUnauthenticated(client)
      } else {
        client.scanner = RequestScanner(limits: configuration.requestLimits)
      }
      return true
    }
    counts.addReserved(client.id)
    return false
  }

  func removeClient(_ client: Client) { counts.gone(client) }

  func markAuthenticated(_ client: Client) {
    guard client.admission.isRestricted, !client.admission.isReserved else { return }
    counts.removeUnauthenticated(client.listenerKind)
    client.admission.isRestricted = false
    client.scanner = RequestScanner(limits: configuration.requestLimits)
  }

  /// Restricts a client until it authenticates again. The timeout of a client that is already
  /// restricted is not extended.
  func requirePassword(_ client: Client) {
    guard !client.admission.isRestricted, configuration.guarded.contains(client.listenerKind) else {
      return
    }
    client.admission.isRestricted = true
    client.admission.restrictedMilliseconds = now
    counts.addUnauthenticated(client)
  }
}
