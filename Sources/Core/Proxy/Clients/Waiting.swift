// SPDX-License-Identifier: Apache-2.0
import DequeModule

/// The result of dispatching a command.
enum Disposition: Equatable {
  /// The command is answered or in flight.
  case done
  /// The command is answered or in flight. The client's next command has to wait.
  case doneBefore(Client.Block)
  /// The command stays in the input, and is dispatched again when the wait ends.
  case wait(Client.Block)
  /// Holdfast answered it with an error instead of sending it.
  case rejected(Rejection)
}

/// Tracks which client waits for what.
struct Waiting {
  /// A client's wait. Only ``Waiting`` changes it.
  struct Status {
    fileprivate(set) var block: Client.Block?
    /// Whether the wait has ended and the client is queued to be resumed.
    fileprivate(set) var isResumeQueued = false
  }

  /// The waits that do not depend on an upstream. The others are in ``Upstream/waiters``.
  private var lists = WaitLists()
  private var resumable: [ClientID] = []

  var isEmpty: Bool { !lists.hasOthersThanForMaster }

  func count(_ block: Client.Block) -> Int { lists.count(block) }

  mutating func take(_ block: Client.Block) -> [ClientID] { lists.take(block) }

  /// Makes a client wait. A client that is being closed or handed over stays in that state.
  mutating func begin(_ client: Client, _ block: Client.Block) {
    guard !Self.isFinal(client) || block == .closing else { return }
    client.wait.block = block
    keep(client, block)
  }

  /// Appends a client to the list for its wait, if that kind of wait has one.
  mutating func keep(_ client: Client, _ block: Client.Block) {
    switch block {
    case .master, .fence, .dedicatedLink, .moving: client.upstream.waiters.append(client, block)
    case .retry, .throttle, .turn: lists.append(client, block)
    case .setup, .inFlight, .deferred, .settle, .reply, .marker, .answer, .password, .compressing,
      .handOver, .closing:
      break
    }
  }

  /// Ends a client's wait. The client is resumed after the current event.
  mutating func end(_ client: Client) {
    endImmediately(client)
    guard !client.wait.isResumeQueued else { return }
    client.wait.isResumeQueued = true
    resumable.append(client.id)
  }

  /// Ends the wait of a client that the caller resumes itself.
  func endImmediately(_ client: Client) {
    if !Self.isFinal(client) { client.wait.block = nil }
  }

  private static func isFinal(_ client: Client) -> Bool {
    client.block == .closing || client.block == .handOver
  }

  mutating func takeResumable() -> ClientID? { resumable.popLast() }

  func dequeued(_ client: Client) { client.wait.isResumeQueued = false }
}

/// Waiting clients by reason, in arrival order. An entry may outlive its client's wait.
struct WaitLists {
  /// Waits for a master and for the end of a fence share one list.
  private var lists: [Client.Block: Deque<ClientID>] = [:]
  var dedicatedLinks = DedicatedQueue()

  var hasOthersThanForMaster: Bool {
    dedicatedLinks.count > 0 || lists.count > (count(.master) > 0 ? 1 : 0)
  }

  func count(_ block: Client.Block) -> Int {
    block == .dedicatedLink ? dedicatedLinks.count : lists[Self.list(of: block)]?.count ?? 0
  }

  fileprivate mutating func append(_ client: Client, _ block: Client.Block) {
    guard block != .dedicatedLink else { return dedicatedLinks.append(client) }
    lists[Self.list(of: block), default: []].append(client.id)
  }

  /// Removes and returns the clients for which `isOver` is true, in arrival order.
  mutating func take(
    _ block: Client.Block, where isOver: (ClientID) -> Bool = { _ in true }
  ) -> [ClientID] {
    if block == .dedicatedLink { return dedicatedLinks.take(where: isOver) }
    guard let list = lists[Self.list(of: block)] else { return [] }
    var (taken, left): ([ClientID], Deque<ClientID>) = ([], [])
    for id in list { if isOver(id) { taken.append(id) } else { left.append(id) } }
    lists[Self.list(of: block)] = left.isEmpty ? nil : left
    return taken
  }

  private static func list(of block: Client.Block) -> Client.Block {
    block == .fence ? .master : block
  }
}
