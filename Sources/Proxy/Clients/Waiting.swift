// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover

/// What became of a command that a client has sent.
enum Taken: Equatable {
  /// It is answered or under way.
  case done
  /// The command is answered or under way. The client's next command has to wait.
  case doneBefore(Client.Block)
  /// The command is left as it came, and is looked at again once the wait has ended.
  case wait(Client.Block)
  /// Holdfast answered it with an error instead of sending it.
  case rejected(Rejection)
}

/// This thread had no turn for a while: another master may have taken over.
struct Doubt {
  let sinceMilliseconds: Int64
  /// Whether it certainly stood still: then nothing is sent before the control plane has looked.
  /// Else replies to writes wait for a moment.
  let isStandstill: Bool
  /// When the control plane was told of it last.
  var toldMilliseconds: Int64

  /// Whether what the control plane says is newer than the doubt.
  func isAnswered(by view: MasterView) -> Bool { view.heardMilliseconds >= sinceMilliseconds }
}

/// Which client waits for what. Nothing else writes ``Client/block``.
struct Waiting {
  /// Clients by what they wait for, in the order they came. Some may have stopped waiting.
  private var lists: [Client.Block: Deque<ClientID>] = [:]
  private var leases = LeaseQueue()
  /// Clients whose wait has ended, and whose next command is not looked at yet.
  private var resumable: [ClientID] = []
  /// Clients whose password is not answered yet.
  var guesses = GuessQueue()
  /// What the control plane still has to answer.
  var doubt: Doubt?
  /// This thread had no turn for a while, and has sent no write since.
  var hasOldNews = false
  /// When the last write was put into a link's queue.
  var lastWriteMilliseconds = Int64.min / 2
  /// When the daemon began to stop; nil: it is not stopping.
  private(set) var drainBeganMilliseconds: Int64?
  /// How many more clients the next daemon takes over.
  private(set) var handOversLeft = 0

  var isDraining: Bool { drainBeganMilliseconds != nil }

  /// How long clients that are busy are left alone.
  private static let drainPatienceMilliseconds: Int64 = 200

  /// Whether the daemon has been stopping for so long that busy clients must come to an end.
  func isDrainLate(at now: Int64) -> Bool {
    drainedMilliseconds(at: now) >= Self.drainPatienceMilliseconds
  }

  /// How long the daemon has been stopping; 0: it is not.
  func drainedMilliseconds(at now: Int64) -> Int64 { now - (drainBeganMilliseconds ?? now) }

  mutating func beginDrain(at now: Int64, handOversMax: Int) {
    drainBeganMilliseconds = now
    handOversLeft = handOversMax
  }

  /// Whether a client waits for anything but a master or the end of a fence.
  var hasOthersThanForMaster: Bool {
    leases.count > 0 || lists.count > (count(.master) > 0 ? 1 : 0)
  }

  /// How many clients began to wait for `block`; for a lease, not counting those of `process`.
  /// Clients that wait for a master and for the end of a fence are in one list.
  func count(_ block: Client.Block, but process: UInt64? = nil) -> Int {
    block == .lease ? leases.count(but: process) : lists[Self.list(of: block)]?.count ?? 0
  }

  /// Lets a client wait. A client that is being closed or handed over stays so.
  mutating func begin(_ client: Client, _ block: Client.Block) {
    guard !Self.isFinal(client) || block == .closing else { return }
    if block == .nextDaemon { handOversLeft -= 1 }
    client.block = block
    if Self.isListed(block) { keep(client, block) }
  }

  /// Ends a client's wait: its next command is looked at after the event at hand.
  mutating func end(_ client: Client) {
    endAtOnce(client)
    guard !client.isResumeQueued else { return }
    client.isResumeQueued = true
    resumable.append(client.id)
  }

  /// Ends a client's wait where its next command is looked at right away.
  mutating func endAtOnce(_ client: Client) {
    if !Self.isFinal(client) { client.block = nil }
  }

  private static func isFinal(_ client: Client) -> Bool {
    client.block == .closing || client.block == .nextDaemon
  }

  /// Takes out a client whose wait has ended.
  mutating func takeResumable() -> ClientID? { resumable.popLast() }

  /// Takes the clients for which `isOver` is true out of a list, the first one first.
  mutating func take(
    _ block: Client.Block, where isOver: (ClientID) -> Bool = { _ in true }
  ) -> [ClientID] {
    if block == .lease { return leases.take(where: isOver) }
    guard let list = lists[Self.list(of: block)] else { return [] }
    var (taken, left): ([ClientID], Deque<ClientID>) = ([], [])
    for id in list { if isOver(id) { taken.append(id) } else { left.append(id) } }
    lists[Self.list(of: block)] = left.isEmpty ? nil : left
    return taken
  }

  /// Puts a client at the end of a list again.
  mutating func keep(_ client: Client, _ block: Client.Block) {
    guard block != .lease else { return leases.append(client) }
    lists[Self.list(of: block), default: []].append(client.id)
  }

  /// Takes out the first client that waits for a connection of its own, skipping those of
  /// `process`.
  mutating func takeFirstForLease(but process: UInt64?) -> ClientID? {
    leases.popFirst(but: process)
  }

  private static func list(of block: Client.Block) -> Client.Block {
    block == .fence ? .master : block
  }

  private static func isListed(_ block: Client.Block) -> Bool {
    switch block {
    case .master, .fence, .lease, .retry, .pace, .moving, .turn: true
    case .setup, .inFlight, .deferred, .settle, .reply, .marker, .answer, .guess, .packing,
      .nextDaemon, .closing:
      false
    }
  }
}
