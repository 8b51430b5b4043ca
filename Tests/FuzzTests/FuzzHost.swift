// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import RESP
import Sessions
import TestSupport

/// A worker with the host's queue of locks and a console beside it, wired as the daemon wires them.
final class FuzzHost {
  let rig: Rig
  private(set) var cluster: FakeCluster?
  /// Keys in the slots that the random requests use most.
  private static let clusterKeys =
    ["k1", "k2", "n1", "q1", "u1", "sessions:epoch"] + FuzzSessions.ids
  private var locks: LockTable
  private var random: SimulationRandom
  private var due: [Action] = []
  private(set) var problems: [String] = []
  private var reached = Coverage()
  /// Processes that are gone, and of which something may be under way.
  private var settling: Set<UInt64> = []
  private var processCount: UInt64 = 0

  init(_ random: inout SimulationRandom, _ change: (inout ProxyConfiguration) -> Void) {
    let seed = random.next()
    self.random = SimulationRandom(state: seed)
    var sessions = SessionConfiguration()
    rig = Rig {
      change(&$0)
      sessions = $0.sessions
    }
    rig.makeDeterministic(seed: ~seed)
    var configuration = LockConfiguration()
    configuration.waitersPerLockMax = random.pick([2, 5, 1000])
    configuration.waitersMax = random.pick([4, 10_000])
    configuration.locksPerOwnerMax = random.pick([1, 3, 10_000])
    locks = LockTable(configuration, sessions: sessions)
    rig.onAction = { [unowned self] action in due.append(action) }
  }

  var worker: Worker { rig.worker }

  var coverage: Coverage {
    var coverage = rig.coverage
    coverage += reached
    if let cluster { coverage += cluster.coverage }
    return coverage
  }

  // MARK: The control plane

  func masterChanged(_ view: MasterView) {
    rig.worker.masterChanged(view, nowMilliseconds: rig.now)
    let isVerified = view.allowsLocks
    locks.masterVerified(isVerified, nowMilliseconds: rig.now, random: &random)
    work()
  }

  /// Gives the worker three workers. Each of their masters is set up by `prepare`.
  func formCluster(_ prepare: @escaping (FakeMaster) -> Void) {
    cluster = FakeCluster(rig, prepare: prepare)
    healCluster()
  }

  func disturbCluster() {
    cluster?.disturb(keys: Self.clusterKeys, &random)
    verifyLocks()
  }

  func healCluster() {
    cluster?.heal(keys: Self.clusterKeys)
    verifyLocks()
  }

  private func verifyLocks() {
    let isVerified = cluster.map { $0.unavailable.count < $0.masters.count } ?? false
    locks.masterVerified(isVerified, nowMilliseconds: rig.now, random: &random)
    work()
  }

  // MARK: Clients

  /// Some in a process with others, some in one of their own, some in none that is known.
  func connect() -> FakeClient {
    processCount += random.chance(60) ? 1 : 0
    let peer = Peer(
      pid: Int32(random.number(0...3)), uid: UInt32(random.pick([0, 33, 1000])), gid: 33,
      processKey: random.chance(80) ? processCount : nil)
    let listenerKind = random.chance(10) ? ListenerKind.tcp : .socket
    return rig.connect(random.chance(90) ? peer : nil, listenerKind)
  }

  func processGone() {
    guard processCount > 0 else { return }
    let key = UInt64.random(in: 1...processCount, using: &random)
    locks.ownerGone(.process(key), nowMilliseconds: rig.now, random: &random)
    settling.insert(key)
    rig.worker.processGone(key, nowMilliseconds: rig.now)
    work()
  }

  // MARK: Turns

  func endIteration() {
    rig.endIteration()
    work()
  }

  /// Lets everything happen that needs no time.
  func pump() {
    for _ in 0..<1000 {
      rig.pump()
      guard !due.isEmpty || rig.worker.hasWork else { return }
      work()
    }
    problems.append("the host never becomes idle")
  }

  func tick(_ milliseconds: Int64) {
    rig.now += milliseconds
    rig.worker.nowMicroseconds = rig.now &* 1000
    rig.worker.tick(nowMilliseconds: rig.now)
    if let deadline = locks.nextDeadlineMilliseconds, deadline <= rig.now {
      locks.expire(nowMilliseconds: rig.now, random: &random)
    }
    work()
  }

  func advance(_ milliseconds: Int64, step: Int64) {
    let end = rig.now + milliseconds
    while rig.now < end {
      tick(min(step, end - rig.now))
      pump()
    }
  }

  /// Hands on what is for the queue of locks or the console, and carries out what they decide.
  private func work() {
    var turns = 0
    while !due.isEmpty || carryOutLocks() {
      turns += 1
      guard turns < 10_000 else { return problems.append("locks never come to rest") }
      var taken: [Action] = []
      swap(&taken, &due)
      for action in taken { hand(action) }
    }
  }

  private func hand(_ action: Action) {
    let now = rig.now
    switch action {
    case .lock(let ask):
      locks.execute(ask, of: lockClient(ask), nowMilliseconds: now, random: &random)
    case .console(let ask):
      reached.count("console command")
      answerConsole(ask)
    case .callAnswered(let ticket, let reply):
      reached.count("lock script answered")
      locks.answered(ticket, reply, nowMilliseconds: now, random: &random)
    case .driverLock(let id, let peer, var lock), .handedOverLock(let id, let peer, var lock):
      reached.count("driver lock taken")
      lock.isConnectionScope = random.chance(50)
      locks.driverTook(
        lock, LockClient(connection: key(id), position: 0, process: peer?.processKey))
    case .driverFreed(let name): locks.driverFreed(name)
    case .answerUnread(let id, let position):
      locks.answerUnread(key(id), position, nowMilliseconds: now, random: &random)
    case .connectionGone(let id):
      locks.ownerGone(.connection(key(id)), nowMilliseconds: now, random: &random)
    case .connectionSettled(let id):
      locks.ownerSettled(.connection(key(id)), nowMilliseconds: now, random: &random)
    case .processSettled(let key):
      guard settling.remove(key) != nil else { return }
      locks.ownerSettled(.process(key), nowMilliseconds: now, random: &random)
    case .connect, .closeLink, .closeClient, .abortClient, .endInput, .finishDraining, .handOver,
      .setReading, .pack, .report, .deny, .allow, .database, .note, .sessionNote, .figures:
      break
    }
  }

  private static func client(_ connection: UInt64) -> ClientID {
    ClientID(
      slot: Int32(truncatingIfNeeded: connection >> 32),
      serial: UInt32(truncatingIfNeeded: connection))
  }

  private func carryOutLocks() -> Bool {
    let actions = locks.takeActions()
    for action in actions {
      switch action {
      case .call(let ticket, let call):
        rig.worker.run(call, ticket: ticket, nowMilliseconds: rig.now)
      case .freed(let name): rig.worker.driverFreed(name, nowMilliseconds: rig.now)
      case .answer(let connection, let position, let reply):
        rig.worker.answerAsk(Self.client(connection), position, reply, nowMilliseconds: rig.now)
      case .leave(let connection, let position, let reply, let left):
        rig.worker.leaveAsk(
          Self.client(connection), position, reply, leftMilliseconds: left,
          nowMilliseconds: rig.now)
      }
    }
    return !actions.isEmpty || !due.isEmpty
  }

  /// The console knows what the worker tells it.
  private func answerConsole(_ ask: HostAsk) {
    let words = ask.arguments.map { String(decoding: $0, as: UTF8.self).uppercased() }
    var reply = SessionReply.value(.simple("OK"))
    switch words.first {
    case "CLIENT":
      let lines = rig.worker.clientLines(ClientFilter(words.last ?? ""))
      reply = .value(.verbatim("txt", Array(lines.utf8)))
    case "HOLDFAST.WATCH":
      rig.worker.setWatching(ask.client, words.count == 1)
    case "HOLDFAST.CLIENTS": reply = .value(.integer(Int64(rig.worker.connections.count)))
    case "HOLDFAST.STATUS": reply = .value(.integer(Int64(rig.worker.upstreams.count)))
    case "HOLDFAST.METRICS", "HOLDFAST.TOP": reply = figures()
    default: break
    }
    rig.worker.answerAsk(ask.client, ask.position, reply, nowMilliseconds: rig.now)
  }

  private func figures() -> SessionReply {
    var traffic = rig.worker.traffic
    traffic += rig.worker.traffic
    var statistics = rig.worker.statistics
    statistics += rig.worker.statistics
    // Not the latencies: on a cluster, the compared paths put internal calls on different links.
    let counts = traffic.classes.map { RESPValue.integer(Int64(clamping: $0.cumulative.last ?? 0)) }
    return .value(.array(counts))
  }

  private func lockClient(_ ask: HostAsk) -> LockClient {
    LockClient(
      connection: key(ask.client), position: ask.position, process: ask.peer?.processKey,
      pid: ask.peer?.pid ?? 0, uid: ask.peer?.uid ?? 0)
  }

  private func key(_ id: ClientID) -> UInt64 {
    UInt64(UInt32(bitPattern: id.slot)) << 32 | UInt64(id.serial)
  }

  // MARK: The end

  /// All that is left where all clients are gone and time has passed.
  var leftovers: [String] {
    problems + rig.worker.leftovers + miscounts
      + locks.views(nowMilliseconds: rig.now).filter { $0.waiters > 0 }.map {
        "\($0.waiters) wait for lock \($0.handle)"
      }
  }

  /// Asked at any time: what is counted is there, and no number is below zero.
  var miscounts: [String] {
    let statistics = rig.worker.statistics
    let isBelowZero = statistics.clients < 0 || statistics.waiting < 0
    return rig.worker.miscounts + (isBelowZero ? ["a figure below zero"] : []) + rig.complaints
  }
}

extension ProxyConfiguration {
  /// Replaces some of the protections that are on by default.
  private mutating func optOut(_ random: inout SimulationRandom) {
    if random.chance(70) { replay = .standard }
    let replicas: ReplicaChoice = random.pick([.inSync, .all, .count(1)])
    durability = random.chance(40) ? .replicated(replicas, timeoutMilliseconds: 50) : .async
    isExactlyOnce = random.chance(50)
    closesSubscribers = random.chance(30)
    if random.chance(50) { sessionLeaseMilliseconds = 0 }
    blockingMax = random.pick([0, 2])
  }

  /// Any that settings could make.
  mutating func vary(_ random: inout SimulationRandom, isCluster: Bool) {
    linksPerGroup = random.number(1...3)
    sparesMax = random.number(0...2)
    dedicatedMax = random.number(1...4)
    waitMilliseconds = random.pick([200, 1500, 15_000])
    commandTimeoutMilliseconds = random.pick([100, 400, 5000])
    checkIdleMilliseconds = random.pick([50, 300, 5000])
    inFlightPerClientMax = random.pick([1, 5, 1024])
    inFlightMax = random.pick([20, 100_000])
    outputBytesPerClientMax = random.pick([100_000, 64 << 20])
    if random.chance(50) { optOut(&random) }
    pendingRevocationsMax = random.pick([2, 10_000])
    keysMax = random.pick([1, 10_000])
    areKeyspaceEventsOpen = random.chance(50)
    idleClientMilliseconds = random.pick([0, 0, 5000])
    if random.chance(20) { opened = ["MONITOR", "CONFIG|SET", "SCRIPT|FLUSH", "FLUSHALL"] }
    if random.chance(20) { guarded = [.tcp] }
    if random.chance(50) {
      driverLocks = DriverLocks(prefixes: [Array("lock:".utf8)])
      driverLocks?.waitMilliseconds = random.pick([0, 100, 2000])
    }
    if random.chance(50) {
      var rewrites = CommandRewrites()
      rewrites.ttlPrefixes = [Array("sess:".utf8)]
      rewrites.ttlSeconds = 100
      rewrites.tombstonePrefixes = [Array("sess:".utf8)]
      rewrites.tombstoneSeconds = 60
      self.rewrites = rewrites
    }
    sessions.idStorage = random.chance(50) ? .hashed : .plain
    sessions.database = Int64(random.pick([0, 1]))
    sessions.compressionBytesMin = random.pick([10, 1024])
    sessions.confirmationMilliseconds = random.pick([10, 100])
    guard isCluster else { return countsCrossSlot = sessions.database == 1 && rewrites != nil }
    // A cluster's clients often wait for their earlier commands, so few are in flight together.
    if inFlightMax == 20 { inFlightMax = 6 }
    let crossesSlots = sessions.idStorage == .plain
    cluster = ClusterOptions(
      foldsDatabases: random.chance(50), splitsTransactions: crossesSlots,
      renamesAcrossSlots: crossesSlots)
  }
}
