// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import NIOConcurrencyHelpers
import NIOCore
import Proxy
import RESP
import Sessions

/// The host's queue of locks, which all workers share: carries out what `LockTable` decides.
final class HostLocks: Sendable {
  private struct State {
    var table: LockTable
    var random = SystemRandomNumberGenerator()
    var workers: [NIOLoopBound<WorkerLoop>] = []
    var settling = SettlingProcesses()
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

  /// - Parameter isInherited: Whether the process that has connected is gone: another one speaks.
  func ask(_ ask: HostAsk, isInherited: Bool, from index: Int) {
    var client = Self.client(ask.client, ask.peer, at: ask.position, from: index)
    client.isInherited = isInherited || Self.isGone(client)
    change(near: index) { table, now, random in
      table.execute(ask.arguments, of: client, nowMilliseconds: now, random: &random)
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

  /// Takes a lock over from the daemon before. If its process has ended meanwhile, it is freed.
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

  /// - Parameter position: Of the answer that gives the lock; by default no answer does.
  private static func client(
    _ id: ClientID, _ peer: Peer?, at position: UInt64 = .max, from index: Int
  ) -> LockClient {
    LockClient(
      connection: key(id, index), position: position, process: peer?.processKey,
      pid: peer?.pid ?? 0, uid: peer?.uid ?? 0)
  }

  /// Whether a process has ended before it could be watched. One in another pid namespace has no id
  /// here.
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

  func masterChanged(_ view: MasterView) {
    let isVerified = view.allowsLocks
    change(near: 0) { table, now, random in
      table.masterVerified(isVerified, nowMilliseconds: now, random: &random)
    }
  }

  /// The daemon stops: nobody waits for a lock any more.
  func stop() {
    change(near: 0) { table, now, random in table.stop(nowMilliseconds: now, random: &random) }
  }

  /// Ends waits and locks whose time is over; called at each tick of the first worker. Returns the
  /// milliseconds to the first deadline, which may be past; nil where there is none.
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

  // MARK: Actions

  private func change(
    near index: Int,
    _ body: (inout LockTable, Int64, inout SystemRandomNumberGenerator) -> Void
  ) {
    let (actions, workers) = state.withLockedValue { state in
      body(&state.table, Self.nowMilliseconds, &state.random)
      return (state.table.takeActions(), state.workers)
    }
    for action in actions { carryOut(action, workers, near: index) }
    // The first worker ticks for all. This wakes it, as its next tick may be far away.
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

  // MARK: Names of connections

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

/// Processes that are gone, while some workers may still have requests of theirs in flight.
struct SettlingProcesses {
  /// How many workers may have requests in flight, by process.
  private var workerCounts: [UInt64: Int] = [:]

  var isEmpty: Bool { workerCounts.isEmpty }

  mutating func gone(_ process: UInt64, workerCount: Int) { workerCounts[process] = workerCount }

  /// One more worker has nothing left of this process. Returns whether it was the last worker.
  mutating func settled(_ process: UInt64) -> Bool {
    guard let count = workerCounts[process] else { return false }
    workerCounts[process] = count > 1 ? count - 1 : nil
    return count == 1
  }
}
