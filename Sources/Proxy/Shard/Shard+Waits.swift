// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// Commands that cannot go on now: why they wait, until when, and what they are told at the end.
extension Shard {
  /// Lets a client wait for the master, or tells it that none will come. `group`: whose links it
  /// needs, if not its own.
  func awaitMaster(_ client: Client, for group: LinkGroupKey? = nil) -> Taken {
    if let text = links.databases.refusal(of: group ?? client.group) {
      return reject(client, .database, text)
    }
    switch view.state {
    case .hopeless(let reason):
      return rejectNoMaster(client, reason)
    case .serving, .waiting:
      guard !client.isFailingFast else {
        return rejectNoMaster(client, waitReason)
      }
      client.awaitedGroup = group
      return .wait(.master)
    }
  }

  /// Lets a write wait for the end of a fence; all later commands of its client wait behind it.
  func awaitFence(_ client: Client) -> Taken {
    guard view.isServing, let fence = view.fence else { return awaitMaster(client) }
    guard !client.isFailingFast else {
      return rejectNoMaster(
        client, "writes have been paused for \(configuration.waitMilliseconds) ms: \(fence.reason)")
    }
    return .wait(.fence)
  }

  func awaitLease(_ client: Client) -> Taken {
    guard !client.isFailingFast else {
      guard links.leasedCount >= configuration.leasesMax || isShareLeased(client) else {
        return rejectNoMaster(client, waitReason)
      }
      meter.overloaded()
      return reject(client, .overloaded, ErrorReply.noLease)
    }
    return .wait(.lease)
  }

  /// Lets a read wait whose last reply was very large. Nil: the read may be sent.
  func paceLargeRead(_ client: Client, _ frame: UnsafeRawBufferPointer) -> Taken? {
    // Without a master the read waits like any other.
    guard view.isServing else { return nil }
    let turn = LargeReads.Turn(client: client.id, position: client.order.issued)
    let isAdmitted = budget.largeReads.admit(frame, database: client.database, as: turn, at: now) {
      turn in clients[turn.client].map { $0.order.answered <= turn.position } ?? false
    }
    guard !isAdmitted else { return nil }
    let limit = "limits.largeReadBytesPerSecond"
    note(.clientSlowed(limit: limit, pid: client.peer?.pid ?? 0), about: limit)
    let since = client.pacedMilliseconds ?? now
    client.pacedMilliseconds = since
    let patience = min(LargeReads.patienceMilliseconds, configuration.waitMilliseconds)
    if now - since < patience, !client.isFailingFast, !waiting.isDrainLate(at: now) {
      return .wait(.pace)
    }
    meter.overloaded()
    return reject(client, .overloaded, ErrorReply.largeRead)
  }

  func isShareLeased(_ client: Client) -> Bool {
    links.greediestProcess(of: configuration.leasesMax).map { $0 == client.peer?.processKey }
      ?? false
  }

  /// Notes in the log when clients begin to wait although no more connections may be made, and when
  /// that is over. At most once in ten seconds, as clients can cause it as often as they like.
  func notePool() {
    let isExhausted = waiting.count(.lease) > 0 && links.leasedCount >= configuration.leasesMax
    guard meter.notes.poolChanged(isExhausted: isExhausted, at: now) else { return }
    outbox.append(.note(isExhausted ? .poolExhausted(leased: links.leasedCount) : .poolRecovered))
  }

  /// Lets a client wait before its next command, at most until that command's deadline.
  func wait(_ client: Client, for block: Client.Block) {
    waiting.begin(client, block)
    if block != .master { client.awaitedGroup = nil }
    switch block {
    case .master, .fence, .retry, .answer: _ = deadline(of: client, client.order.issued)
    case .lease:
      _ = deadline(of: client, client.order.issued)
      makeLinks()
      notePool()
    case .setup, .inFlight, .deferred, .settle, .reply, .marker, .guess, .moving, .packing, .turn,
      .pace, .nextDaemon, .closing:
      break
    }
  }

  /// Whether no master is known since the start, and one may be any moment.
  var isFirstMasterAwaited: Bool { view.generation == 0 && !view.isHopeless }

  /// How long `INFO` waits for a connection to the master, and how long `INFO` and locks wait for
  /// the first master after the start.
  private static let patienceMilliseconds: Int64 = 1_000

  /// Lets a client's next command be taken again soon, for what comes in a moment or not at all.
  /// False: the moment is over.
  func waitsBriefly(_ client: Client) -> Bool {
    let deadline = deadline(of: client, client.order.issued)
    let waited = now - (deadline - configuration.waitMilliseconds)
    guard waited < Self.patienceMilliseconds, !client.isFailingFast else { return false }
    client.retryMilliseconds = now + 20
    return true
  }

  /// Lets a client's next command be taken again at a time.
  func retry(_ client: Client, atMilliseconds time: Int64) {
    client.retryMilliseconds = time
    wait(client, for: .retry)
  }

  func rejectNoMaster(_ client: Client, _ reason: String) -> Taken {
    meter.noMaster()
    return reject(client, .noMaster, ErrorReply.noMaster(reason))
  }

  /// Why requests wait, in words.
  var waitReason: String {
    switch view.state {
    case .waiting(let reason) where waiting.isDraining,
      .hopeless(let reason) where waiting.isDraining:
      "holdfastd is shutting down and has no verified master: \(reason)"
    case .waiting(let reason), .hopeless(let reason):
      "no verified master within \(configuration.waitMilliseconds) ms: \(reason)"
    case .serving:
      "no connection to the master within \(configuration.waitMilliseconds) ms"
        + (links.refusal.map { ": \($0)" } ?? "")
    }
  }

  // MARK: The end of waits

  /// Takes the clients whose wait is over, of those that wait for a master, for the end of a fence
  /// or for a connection of their own.
  func takeWaiters(where isOver: (Client) -> Bool) -> [Client] {
    func isTaken(_ id: ClientID) -> Bool {
      clients[id].map { !isWaiting($0) || isOver($0) } ?? true
    }
    let ids = waiting.take(.master, where: isTaken) + waiting.take(.lease, where: isTaken)
    return ids.compactMap { clients[$0] }.filter(isWaiting)
  }

  func wakeMasterWaiters() {
    for id in waiting.take(.master) {
      guard let client = clients[id], client.block == .master || client.block == .fence else {
        continue
      }
      let isReady = view.isServing && isReady(awaitedBy: client)
      let mustWait = client.block == .fence && isFenced
      let group = client.awaitedGroup ?? client.group
      guard !mustWait, isReady || links.databases.refusal(of: group) != nil else {
        waiting.keep(client, .master)
        continue
      }
      noteWait(client)
      waiting.end(client)
    }
  }

  private func isReady(awaitedBy client: Client) -> Bool {
    guard let key = client.awaitedGroup else { return sharedLink(of: client)?.isReady ?? true }
    if key == nativeGroup { return nativeLink(of: client)?.isReady ?? true }
    return links.isSelectable(key) || links.group(key) == nil
  }
}
