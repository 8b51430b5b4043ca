// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP

/// A client's subscriptions that can match keyspace notifications.
final class KeyspaceSubscriber {
  /// Every tick compares the names with those of each listener, so their number is limited.
  static let namesMax = 1_000

  /// The client's names, by the name that its listeners subscribe to. The two differ if databases
  /// are folded.
  var names: [SubscriptionName: [SubscriptionName]] = [:]
  /// The connection on which each shard's listener last had all subscriptions.
  var connections: [Int: LinkID] = [:]

  /// Forgets the names that the client is not subscribed to.
  func keepNames(in subscriptions: Subscriptions) {
    var kept: [SubscriptionName: [SubscriptionName]] = [:]
    for (name, aliases) in names {
      let current = aliases.filter { subscriptions.contains($0) }
      if !current.isEmpty { kept[name] = current }
    }
    names = kept
  }
}

extension Client {
  /// Whether a message on its own connection is a notification that a listener delivers too.
  func hasListener(for message: UnsafeRawBufferPointer) -> Bool {
    guard cluster?.keyspace != nil, let value = RESPValue(reply: message) else { return false }
    return KeyspaceEvent(value) != nil
  }
}

// A node sends keyspace notifications only to its own subscribers. A client that wants them
// therefore has a listener on every shard, which is a lane with a dedicated connection. Listeners
// deliver only notifications. Confirmations and all other messages come from the client's own
// connection, so they arrive once.
extension ClusterRouter {
  /// Subscribes the client's listeners before its own command is sent, so that it misses no event
  /// after the confirmation. Returns nil once the command can be sent.
  ///
  /// The client's earlier subscription commands must be confirmed.
  func listen(for client: Client, _ arguments: RequestArguments, isPattern: Bool) -> Disposition? {
    var added: [SubscriptionName] = []
    for position in 1..<arguments.count where added.count <= KeyspaceSubscriber.namesMax {
      let name = SubscriptionName(bytes: Array(arguments[position]), isPattern: isPattern)
      if name.mayMatchKeyspace { added.append(name) }
    }
    guard !added.isEmpty else { return nil }
    let state = client.joinCluster()
    let subscriber = state.keyspace ?? KeyspaceSubscriber()
    subscriber.keepNames(in: client.pinned.subscriptions)
    var count = added.count
    for aliases in subscriber.names.values { count += aliases.count }
    guard count <= KeyspaceSubscriber.namesMax, client.pinned.subscriptions.hasRoom(for: arguments)
    else { return context.reject(client, .denied, ErrorReply.tooManyKeyspaceSubscriptions) }
    let isFolding = configuration.cluster?.foldsDatabases ?? false
    for alias in added {
      let name = isFolding ? alias.folded : alias
      let aliases: [SubscriptionName] = subscriber.names[name] ?? []
      if !aliases.contains(alias) { subscriber.names[name] = aliases + [alias] }
    }
    if state.keyspace == nil { keyspaceClients.append(client.id) }
    state.keyspace = subscriber
    let lagging = updateListeners(of: client, state, subscriber)
    if !lagging.isEmpty, context.waitsBriefly(client) { return .wait(.retry) }
    // A silent shard must not hold up the others. Its listener subscribes later, and that is
    // reported as a gap.
    for shard in lagging { subscriber.connections[shard] = nil }
    return nil
  }

  /// Adapts all listeners to new shards, lost connections and ended subscriptions.
  func updateListeners() {
    guard !keyspaceClients.isEmpty else { return }
    let ids = keyspaceClients
    keyspaceClients = []
    for id in ids {
      guard let client = clients[id], let state = client.cluster, let subscriber = state.keyspace
      else { continue }
      if isIdle(client) { subscriber.keepNames(in: client.pinned.subscriptions) }
      if subscriber.names.isEmpty {
        state.keyspace = nil
        for lane in state.lanes where lane.key.purpose == .listener { removeLane(lane, of: state) }
      } else {
        keyspaceClients.append(id)
        _ = updateListeners(of: client, state, subscriber)
      }
    }
  }

  /// Returns the serving shards whose listeners do not have the client's subscriptions yet.
  private func updateListeners(
    of client: Client, _ state: ClusterClient, _ subscriber: KeyspaceSubscriber
  ) -> [Int] {
    // A listener is closed if its shard stays down. It is replaced when the shard serves again.
    for lane in state.lanes where lane.key.purpose == .listener && lane.client.isClosed {
      removeLane(lane, of: state)
    }
    let wanted = Set(subscriber.names.keys)
    var lagging: [Int] = []
    for upstream in router.upstreams where upstream.view.isServing {
      let shard = upstream.id.index
      let key = Lane.Key(destination: .init(shard: shard), purpose: .listener)
      let existing = state.lanes.first(where: { $0.key == key })
      let listener = (existing ?? addLane(key, of: client, state)).client
      guard isIdle(listener), subscribe(listener, to: wanted) else {
        lagging.append(shard)
        continue
      }
      guard subscriber.connections[shard] != listener.dedicatedLink else { continue }
      subscriber.connections[shard] = listener.dedicatedLink
      let subscriptions = client.pinned.subscriptions
      let aliases = subscriber.names.values.joined()
      if aliases.contains(where: { subscriptions.contains($0) }) {
        context.subscriberGaps.report(to: client, at: upstream)
      }
    }
    return lagging
  }

  /// Whether none of a client's subscription commands is waiting or unconfirmed.
  private func isIdle(_ client: Client) -> Bool {
    guard client.block == nil, !client.wait.isResumeQueued else { return false }
    guard let dedicatedLink = client.dedicatedLink, let link = links[dedicatedLink] else {
      return true
    }
    return !link.queue.entries.contains(where: { $0.kind == .marker })
  }

  /// Returns true if the listener has exactly these subscriptions, and otherwise requests them.
  private func subscribe(_ listener: Client, to wanted: Set<SubscriptionName>) -> Bool {
    let current = listener.pinned.subscriptions.names
    guard current != wanted else { return true }
    var commands = Self.commands("UNSUBSCRIBE", for: current.subtracting(wanted))
    commands += Self.commands("SUBSCRIBE", for: wanted.subtracting(current))
    commands.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) -> Void in
      delegate?.dispatch(bytes, on: listener)
    }
    return false
  }

  private static func commands(_ verb: String, for names: Set<SubscriptionName>) -> [UInt8] {
    var bytes: [UInt8] = []
    for isPattern in [false, true] {
      var arguments: [[UInt8]] = []
      for name in names where name.isPattern == isPattern { arguments.append(name.bytes) }
      guard !arguments.isEmpty else { continue }
      // Sorted, so that the same events always produce the same bytes.
      arguments.sort { $0.lexicographicallyPrecedes($1) }
      let command: String = isPattern ? "P" + verb : verb
      arguments.insert(Array(command.utf8), at: 0)
      bytes.writeCommand(arguments)
    }
    return bytes
  }

  /// Passes the notifications in a listener's output to its owner.
  func relay(_ output: UnsafeRawBufferPointer, from lane: Lane) {
    guard let client = clients[lane.owner], !client.isInternal,
      let subscriber = client.cluster?.keyspace
    else { return }
    let limits = configuration.replyLimits
    var offset = 0
    while offset < output.count, !client.isClosed,
      let (value, byteCount) = try? RESPValue.parse(output, from: offset, limits: limits)
    {
      offset += byteCount
      guard let event = KeyspaceEvent(value) else {
        // The client's command may be waiting for this confirmation.
        if case .integer? = value.elements?.last, client.block == .retry {
          context.waiting.end(client)
        }
        continue
      }
      // No message may precede the confirmation of its subscription, or follow that of its end.
      let aliases: [SubscriptionName] = subscriber.names[event.name] ?? []
      for alias in aliases where client.pinned.subscriptions.contains(alias) {
        let message = event.message(for: alias, client.version)
        message.withUnsafeBytes { context.passPush(client, $0) }
      }
    }
  }
}
