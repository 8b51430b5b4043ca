// SPDX-License-Identifier: Apache-2.0
import Dispatch
import Failover
import NIOCore
import Proxy
import RESP
import Sessions

// Calls between a worker and the control plane or the shared state.
extension WorkerLoop {
  func enforce(_ revocation: PendingRevocation, isOwner: Bool) {
    worker.enforce(revocation, isOwner: isOwner, nowMilliseconds: nowMilliseconds)
  }

  /// Hands a pending revocation to the host, and tells the worker when its reply may be sent.
  func save(_ revocation: PendingRevocation, in revocations: HostRevocations, from index: Int) {
    let bound = NIOLoopBound(self, eventLoop: loop)
    revocations.add(revocation, from: index) { [loop] in
      loop.execute {
        bound.value.worker.revocationSaved(revocation, nowMilliseconds: bound.value.nowMilliseconds)
      }
    }
  }

  func run(_ call: RedisCall, ticket: UInt64) {
    worker.run(call, ticket: ticket, nowMilliseconds: nowMilliseconds)
  }

  func credentialsChanged() {
    worker.credentialsChanged(configuration.credentials(), nowMilliseconds: nowMilliseconds)
  }

  func driverFreed(_ name: LockName) {
    worker.driverFreed(name, nowMilliseconds: nowMilliseconds)
  }

  func answerAsk(_ id: ClientID, _ position: UInt64, _ reply: SessionReply) {
    worker.answerAsk(id, position, reply, nowMilliseconds: nowMilliseconds)
  }

  func leaveAsk(
    _ id: ClientID, _ position: UInt64, _ reply: SessionReply, leftMilliseconds: Int64
  ) {
    worker.leaveAsk(
      id, position, reply, leftMilliseconds: leftMilliseconds, nowMilliseconds: nowMilliseconds)
  }

  func processGone(_ key: UInt64) {
    worker.processGone(key, nowMilliseconds: nowMilliseconds)
  }

  func stopEnforcing(_ revocation: PendingRevocation) { worker.stopEnforcing(revocation) }

  func reportsChanged(_ reports: FailoverReports) { worker.host.reports = reports }

  func pushEvent(_ event: RESPValue) {
    worker.pushEvent(event, nowMilliseconds: nowMilliseconds)
  }

  /// Runs an administrative command. It may be slow, so it runs off this event loop.
  func askConsole(_ ask: HostAsk) {
    let words = ask.arguments.map { String(decoding: $0, as: UTF8.self) }
    let question = ConsoleAsk(words: words, version: ask.version, peer: ask.peer)
    let bound = NIOLoopBound(self, eventLoop: loop)
    Task { [console = configuration.console, loop] in
      let answer = await console(question)
      loop.execute {
        if let isWatching = answer.isWatching {
          bound.value.worker.setWatching(ask.client, isWatching)
        }
        bound.value.answerAsk(ask.client, ask.position, .value(answer.reply))
      }
    }
  }

  /// Compresses a large session payload on a background thread.
  func pack(_ data: [UInt8], of id: ClientID, _ command: UInt64) {
    let bound = NIOLoopBound(self, eventLoop: loop)
    packing.async { [loop, level = configuration.proxy.sessions.compressionLevel] in
      let stored = StoredData(packing: data, level: level)
      loop.execute {
        let worker = bound.value
        worker.worker.packed(
          id, command: command, stored, nowMilliseconds: worker.nowMilliseconds)
      }
    }
  }

  func drain() {
    worker.drain(
      handOversMax: configuration.handOversMax / configuration.workerCount,
      nowMilliseconds: nowMilliseconds)
  }

  func endDrain() { worker.endDrain(nowMilliseconds: nowMilliseconds) }
}
