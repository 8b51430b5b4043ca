// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Sessions
import TestSupport

@testable import Proxy

/// The real lock table, connected to a worker as in the daemon.
final class SimulatedLocks {
  private let rig: Rig
  private var availability: LockAvailability
  private var locks: LockTable
  private var random: SeededGenerator
  private var actions: [Action] = []
  /// A client's position in this list identifies its connection in the lock table.
  private var clients: [ClientID] = []

  init(_ rig: Rig, seed: UInt64) {
    self.rig = rig
    availability = LockAvailability(minReplicas: rig.worker.configuration.replicasNeededToWrite)
    locks = LockTable(LockConfiguration(), sessions: rig.worker.configuration.sessions)
    random = SeededGenerator(seed: seed)
    rig.onAction = { [weak self] in self?.actions.append($0) }
  }

  func masterChanged(_ view: MasterView) { show(.master(view)) }

  func clusterChanged(_ view: ClusterView) { show(.cluster(view)) }

  private func show(_ view: LockAvailability.View) {
    availability.view = view
    availability.report(to: &locks, nowMilliseconds: rig.now, random: &random)
  }

  func step() {
    let now = rig.now
    while !actions.isEmpty { handle(actions.removeFirst(), now) }
    if let deadline = locks.nextDeadlineMilliseconds, deadline <= now {
      locks.expire(nowMilliseconds: now, random: &random)
    }
    for action in locks.takeActions() {
      switch action {
      case .call(let ticket, let call): rig.worker.run(call, ticket: ticket, nowMilliseconds: now)
      case .answer(let connection, let position, let reply):
        rig.worker.answerAsk(clients[Int(connection)], position, reply, nowMilliseconds: now)
      case .freed, .leave: preconditionFailure("a scenario has no driver locks and no shutdown")
      }
    }
  }

  private func handle(_ action: Action, _ now: Int64) {
    switch action {
    case .lock(let ask):
      let index = clients.lastIndex(of: ask.client) ?? clients.count
      if index == clients.count { clients.append(ask.client) }
      let client = LockClient(connection: UInt64(index), position: ask.position, process: 1)
      locks.execute(ask, of: client, nowMilliseconds: now, random: &random)
    case .callAnswered(let ticket, let reply):
      locks.answered(ticket, reply, nowMilliseconds: now, random: &random)
    default: break
    }
  }
}
