// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Registers writers on an upstream's master, and looks up stamps there.
struct Stamps: UpstreamComponent {
  struct State {
    /// Writers register in the first key. A shard has a second one in case that slot is migrating.
    var keys = [StampSet(slot: nil)]
    /// By database.
    var registries: [Int: StampRegistry] = [:]
    /// Whether any registration has succeeded, so that there is a key to hide.
    fileprivate(set) var hasRegistered = false
    fileprivate var isLookupPostponed = false
    fileprivate var isRefusalLogged = false
    /// By the position of their entries.
    fileprivate var requests: [UInt64: Request] = [:]
    fileprivate var lastPosition = Stamps.timeMarkPosition
    fileprivate var timeMarkedAt = Int64.min / 2

    /// False if Redis has refused every registration, as it does before version 7.0.
    var isSupported: Bool { hasRegistered || !isRefusalLogged }

    var isLookingUp: Bool { isLookupPostponed || requests.values.contains(where: \.isLookup) }

    mutating func connectionLost(_ link: LinkID) {
      if !requests.isEmpty { requests = requests.filter { $0.value.link != link } }
    }
  }

  fileprivate struct Request {
    enum Purpose {
      case register(StampRegistry.Writer)
      case check(StampRegistry.Writer)
      case lookUp([UInt8], Lookups)
    }

    let purpose: Purpose
    let link: LinkID
    let database: Int
    var replyCount: Int
    var error: String?

    var isLookup: Bool { if case .lookUp = purpose { true } else { false } }
    var redirect: Redirect? { error.flatMap { Redirect([UInt8].error($0)) } }
  }

  /// No request has this position, so the reply is ignored.
  static let timeMarkPosition: UInt64 = 0
  private static let timeMarkIntervalMilliseconds: Int64 = 10

  let upstream: Upstream

  /// Renews the stamp key's TTL after writes that await replicas. The guard finds the newest disk
  /// by that TTL, and session commands and blocking pops have no stamp that would renew it.
  func markTime(on link: Link) {
    guard now - upstream.stampState.timeMarkedAt >= Self.timeMarkIntervalMilliseconds,
      let key = upstream.stampState.registries[link.prepared.database]?.key
    else { return }
    upstream.stampState.timeMarkedAt = now
    key.refresh.withUnsafeBytes {
      upstream.enqueue($0, .nobody, Self.timeMarkPosition, .stamp, on: link)
    }
  }

  /// Keeps a writer registered in the link's database.
  func maintain(on link: Link) {
    guard configuration.isExactlyOnce, link.isReady, isUsable(link), !upstream.isFenced,
      let key = upstream.stampState.keys.first,
      configuration.durability != .async || upstream.held.replicatedClients > 0
    else { return }
    let database = link.prepared.database
    let registry = upstream.stampState.registries[database] ?? StampRegistry(database: database)
    guard let task = registry.dueTask(at: now),
      !upstream.stampState.requests.values.contains(where: { $0.database == database })
    else { return }
    upstream.stampState.registries[database] = registry
    switch task {
    case .check(let writer): send([writer.check], .check(writer), on: link)
    case .register:
      let id = (0..<2).map { _ in String(context.host.random.next(), radix: 36) }.joined()
      let writer = StampRegistry.Writer(
        id: id, key: key, wallMicroseconds: context.host.wallClockMicroseconds())
      send(writer.registration, .register(writer), on: link)
    }
  }

  /// Whether the master has an attempt. Returns nil while that is being looked up.
  func finding(of attempt: WriteAttempt) -> Stamp.Finding? {
    guard let stamp = attempt.stamp else { return .unknown }
    return reply(to: stamp.read, stamp.lookups, killing: stamp.sender).map(stamp.finding)
  }

  /// Returns the current master's reply to a read, or nil until it has arrived.
  ///
  /// - Parameter sender: A connection that could otherwise execute the write after the read.
  func reply(
    to read: [UInt8], _ lookups: Lookups, killing sender: (runID: String, clientID: Int64)? = nil
  ) -> RESPValue? {
    switch lookups.byCommand[read] {
    case .answered(let reply, let generation) where generation == upstream.view.generation:
      return reply
    case .sent(let position) where upstream.stampState.requests[position] != nil: return nil
    case .answered, .sent, nil: break
    }
    let link = upstream.pool.all.first { isUsable($0) && $0.prepared.database == lookups.database }
    guard let link, !upstream.stampState.isLookupPostponed else { return nil }
    guard let runID = link.facts.runID else { return .error("ERR the run ID is unknown") }
    var commands = [read]
    if let sender, sender.runID == runID {
      commands.insert(.command(["CLIENT", "KILL", "ID", "\(sender.clientID)"]), at: 0)
    }
    send(commands, .lookUp(read, lookups), on: link)
    lookups.byCommand[read] = .sent(upstream.stampState.lastPosition)
    return nil
  }

  /// Repeats the lookups that were rejected because the cluster was down.
  func repeatLookups() {
    guard upstream.stampState.isLookupPostponed else { return }
    upstream.stampState.isLookupPostponed = false
    upstream.resumeRequests()
  }

  /// A link that is reserved for suspects is usable, because their retries wait for lookups.
  private func isUsable(_ link: Link) -> Bool {
    link.isShared && link.state == .ready && !link.isForWrites && upstream.view.isServing
      && link.generation == upstream.view.generation
  }

  private func send(_ commands: [[UInt8]], _ purpose: Request.Purpose, on link: Link) {
    upstream.stampState.lastPosition += 1
    let position = upstream.stampState.lastPosition
    upstream.stampState.requests[position] = Request(
      purpose: purpose, link: link.id, database: link.prepared.database, replyCount: commands.count)
    for command in commands {
      command.withUnsafeBytes { upstream.enqueue($0, .nobody, position, .stamp, on: link) }
    }
  }

  func receive(_ due: DueReply, _ reply: UnsafeRawBufferPointer) {
    guard var request = upstream.stampState.requests[due.position] else { return }
    let value = RESPValue(reply: reply) ?? .error("ERR malformed reply")
    for case .error(let text) in value.elements ?? [value] { request.error = request.error ?? text }
    request.replyCount -= 1
    upstream.stampState.requests[due.position] = request.replyCount > 0 ? request : nil
    guard request.replyCount == 0 else { return }
    switch request.purpose {
    case .register(let writer): finishRegistration(of: writer, request)
    case .check(let writer):
      upstream.stampState.registries[request.database]?.checked(at: now)
      let hasMoved = request.redirect != nil && request.redirect != .clusterDown
      guard hasMoved || value.elements == [.null] else { return }
      upstream.stampState.registries[request.database]?.discard(writer: writer.id)
    case .lookUp(let read, let lookups):
      if request.redirect == .clusterDown { return upstream.stampState.isLookupPostponed = true }
      lookups.byCommand[read] = .answered(
        request.error.map(RESPValue.error) ?? value, generation: upstream.view.generation)
      // Resuming visits every write in doubt, so it waits for the end of a series of lookups.
      if upstream.stampState.requests[due.position + 1]?.isLookup != true {
        upstream.resumeRequests()
      }
    }
  }

  private func finishRegistration(of writer: StampRegistry.Writer, _ request: Request) {
    guard let error = request.error else {
      upstream.stampState.registries[request.database]?.registered(writer, at: now)
      upstream.stampState.hasRegistered = true
      upstream.stampState.isRefusalLogged = false
      return
    }
    if request.redirect != nil { upstream.stampState.keys.reverse() }
    let isTransient =
      request.redirect != nil || [UInt8].error(error).withUnsafeBytes(ServerReply.isTransient)
    upstream.stampState.registries[request.database]?.refused(isTransient: isTransient, at: now)
    guard !isTransient, !upstream.stampState.isRefusalLogged else { return }
    upstream.stampState.isRefusalLogged = true
    let text = "durability.exactlyOnce is suspended: \(error.prefix(200))"
    context.note(.masterRefuses(text), about: StampKey.name)
  }
}
