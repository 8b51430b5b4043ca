// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import NIOConcurrencyHelpers
import NIOCore
import Proxy
import RESP
import Sessions

/// The host's lock queues, shared by all workers. Executes the actions that `LockTable` produces.
final class HostLocks: Sendable {
  private struct State {
    var table: LockTable
    var random = SystemRandomNumberGenerator()
    var workers: [NIOLoopBound<WorkerLoop>] = []
    var settling = SettlingProcesses()
    var availability = LockAvailability(minReplicas: 0)
  }

  private let state: NIOLockedValueBox<State>

  init(_ configuration: LockConfiguration, sessions: SessionConfiguration) {
    state = NIOLockedValueBox(State(table: LockTable(configuration, sessions: sessions)))
  }

  func setWorkers(_ workers: [NIOLoopBound<WorkerLoop>]) {
    state.withLockedValue { $0.workers = workers }
  }

  func reconfigure(_ configuration: LockConfiguration, sessions: SessionConfiguration) {
    state.withLockedValue { $0.table.reconfigure(configuration, sessions: sessions) }
  }

  // MARK: Events

  /// - Parameter isInherited: Whether the process that opened the connection has exited and another
  ///   process is using it.
  func ask(_ ask: HostAsk, isInherited: Bool, from index: Int) {
    // This changes no deadline, so no worker needs to wake up.
    if case .user(let user) = ask.question { return state.withLockedValue { $0.table.note(user) } }
    var client = Self.client(ask.client, ask.peer, at: ask.position, from: index)
    client.isInherited = isInherited || Self.isGone(client)
    change(near: index) { table, now, random in
      table.execute(ask, of: client, nowMilliseconds: now, random: &random)
    }
  }

  func callAnswered(_ ticket: UInt64, _ reply: RESPValue, from index: Int) {
    change(near: index) { table, now, random in
      table.answered(ticket, reply, nowMilliseconds: now, random: &random)
    }
  }

  /// - Parameter isInherited: As for ``ask(_:isInherited:from:)``.
  func driverTook(
    _ lock: HeldLock, _ id: ClientID, _ peer: Peer?, isInherited: Bool, from index: Int
  ) {
    var client = Self.client(id, peer, from: index)
    client.isInherited = isInherited || Self.isGone(client)
    change(near: index) { table, _, _ in table.driverTook(lock, client) }
  }

  /// Adopts a lock from the old daemon process. A process-scoped lock is released if its holder has
  /// exited in the meantime.
  func takeOver(_ lock: HeldLock, _ id: ClientID, _ peer: Peer?, from index: Int) {
    let client = Self.client(id, peer, from: index)
    change(near: index) { table, now, random in
      if Self.isGone(client), !lock.isConnectionScope {
        table.holderGone(lock, client, nowMilliseconds: now, random: &random)
      } else {
        table.driverTook(lock, client)
      }
    }
  }

  /// - Parameter position: The position of the reply that grants the lock. The default means that
  ///   there is no such reply.
  private static func client(
    _ id: ClientID, _ peer: Peer?, at position: UInt64 = .max, from index: Int
  ) -> LockClient {
    LockClient(
      connection: key(id, index), position: position, process: peer?.processKey,
      pid: peer?.pid ?? 0, uid: peer?.uid ?? 0)
  }

  /// Whether the client's process exited before it could be watched. A process in another pid
  /// namespace has no pid here, so it is never considered gone.
  private static func isGone(_ client: LockClient) -> Bool {
    client.process == nil && client.pid > 0 && kill(client.pid, 0) != 0 && errno == ESRCH
  }

  func held(by id: ClientID, from index: Int) -> [HeldLock] {
    state.withLockedValue { $0.table.held(by: Self.key(id, index)) }
  }

  func driverFreed(_ name: LockName, from index: Int) {
    change(near: index) { table, _, _ in table.driverFreed(name) }
  }

  func answerUnread(_ id: ClientID, _ position: UInt64, from index: Int) {
    change(near: index) { table, now, random in
      table.answerUnread(Self.key(id, index), position, nowMilliseconds: now, random: &random)
    }
  }

  func connectionGone(_ id: ClientID, from index: Int) {
    change(near: index) { table, now, random in
      table.ownerGone(
        .connection(Self.key(id, index)), nowMilliseconds: now, random: &random)
    }
  }

  func connectionSettled(_ id: ClientID, from index: Int) {
    change(near: index) { table, now, random in
      table.ownerSettled(
        .connection(Self.key(id, index)), nowMilliseconds: now, random: &random)
    }
  }

  /// Called by ``ProcessWatch``, on its thread.
  func processGone(_ key: UInt64) {
    change(near: 0) { table, now, random in
      table.ownerGone(.process(key), nowMilliseconds: now, random: &random)
    }
    let workers = state.withLockedValue { state in
      state.settling.gone(key, workerCount: state.workers.count)
      return state.workers
    }
    for worker in workers { worker.eventLoop.execute { worker.value.processGone(key) } }
  }

  func processSettled(_ key: UInt64, from index: Int) {
    guard state.withLockedValue({ $0.settling.settled(key) }) else { return }
    change(near: index) { table, now, random in
      table.ownerSettled(.process(key), nowMilliseconds: now, random: &random)
    }
  }

  func masterChanged(_ view: MasterView) { changeAvailability { $0.view = .master(view) } }

  func clusterChanged(_ view: ClusterView) { changeAvailability { $0.view = .cluster(view) } }

  func view(ofShard shard: Int?) -> MasterView {
    switch state.withLockedValue({ $0.availability.view }) {
    case .master(let view): view
    case .cluster(let view): shard.flatMap { view.shards.dropFirst($0).first } ?? .initial
    case nil: .initial
    }
  }

  /// Sets how many replicas a master needs before locks are granted.
  func requireReplicas(_ count: Int?) { changeAvailability { $0.minReplicas = count } }

  private func changeAvailability(_ update: (inout LockAvailability) -> Void) {
    changeState(near: 0) { state in
      update(&state.availability)
      state.availability.report(
        to: &state.table, nowMilliseconds: Self.nowMilliseconds, random: &state.random)
    }
  }

  /// Ends all lock waits because the daemon is shutting down.
  func stop() {
    change(near: 0) { table, now, random in table.stop(nowMilliseconds: now, random: &random) }
  }

  /// Expires waits and locks that have timed out. Called on each tick of the first worker. Returns
  /// the milliseconds until the earliest deadline, which may be negative, or nil if there is none.
  func tick() -> Int64? {
    let deadline = state.withLockedValue { $0.table.nextDeadlineMilliseconds }
    guard let deadline else { return nil }
    let now = Self.nowMilliseconds
    if deadline <= now {
      change(near: 0) { table, now, random in
        table.expire(nowMilliseconds: now, random: &random)
      }
    }
    return deadline - now
  }

  var statistics: LockStatistics { state.withLockedValue { $0.table.statistics } }

  func contended(countMax: Int) -> [LockView] {
    state.withLockedValue {
      $0.table.contendedViews(countMax: countMax, nowMilliseconds: Self.nowMilliseconds)
    }
  }

  // MARK: Actions

  private func change(
    near index: Int,
    _ body: (inout LockTable, Int64, inout SystemRandomNumberGenerator) -> Void
  ) {
    changeState(near: index) { body(&$0.table, Self.nowMilliseconds, &$0.random) }
  }

  private func changeState(near index: Int, _ body: (inout State) -> Void) {
    let (actions, workers) = state.withLockedValue { state in
      body(&state)
      return (state.table.takeActions(), state.workers)
    }
    for action in actions { carryOut(action, workers, near: index) }
    // Only the first worker checks lock deadlines. Wake it, because its next tick may be far off.
    if index != 0 { workers.first?.eventLoop.execute {} }
  }

  private func carryOut(
    _ action: LockAction, _ workers: [NIOLoopBound<WorkerLoop>], near index: Int
  ) {
    switch action {
    case .call(let ticket, let call):
      let worker = workers[index]
      worker.eventLoop.execute { worker.value.run(call, ticket: ticket) }
    case .freed(let name):
      for worker in workers { worker.eventLoop.execute { worker.value.driverFreed(name) } }
    case .answer(let connection, let position, let reply):
      runOnWorker(connection, of: workers) { $0.answerAsk($1, position, reply) }
    case .leave(let connection, let position, let reply, let leftMilliseconds):
      runOnWorker(connection, of: workers) {
        $0.leaveAsk($1, position, reply, leftMilliseconds: leftMilliseconds)
      }
    }
  }

  private func runOnWorker(
    _ connection: UInt64, of workers: [NIOLoopBound<WorkerLoop>],
    _ body: @escaping @Sendable (WorkerLoop, ClientID) -> Void
  ) {
    let (index, id) = Self.client(connection)
    let worker = workers[index]
    worker.eventLoop.execute { body(worker.value, id) }
  }

  private static var nowMilliseconds: Int64 {
    Int64(NIODeadline.now().uptimeNanoseconds / 1_000_000)
  }

  // MARK: Connection keys

  private static func key(_ id: ClientID, _ index: Int) -> UInt64 {
    UInt64(index) << 56 | UInt64(UInt32(bitPattern: id.slot)) << 32 | UInt64(id.serial)
  }

  private static func client(_ key: UInt64) -> (index: Int, id: ClientID) {
    let slot = Int32(truncatingIfNeeded: key >> 32 & 0xff_ffff)
    return (
      Int(key >> 56), ClientID(slot: slot, serial: UInt32(truncatingIfNeeded: key))
    )
  }
}

/// Processes that have exited but may still have requests in flight on some workers.
struct SettlingProcesses {
  /// For each process, the number of workers that may still have its requests in flight.
  private var workerCounts: [UInt64: Int] = [:]

  var isEmpty: Bool { workerCounts.isEmpty }

  mutating func gone(_ process: UInt64, workerCount: Int) { workerCounts[process] = workerCount }

  /// Records that a worker has finished this process's requests. Returns whether it was the last.
  mutating func settled(_ process: UInt64) -> Bool {
    guard let count = workerCounts[process] else { return false }
    workerCounts[process] = count > 1 ? count - 1 : nil
    return count == 1
  }
}
