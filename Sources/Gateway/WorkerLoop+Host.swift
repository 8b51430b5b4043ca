// SPDX-License-Identifier: Apache-2.0
import Dispatch
import Failover
import NIOCore
import Proxy
import RESP
import Sessions

// What the control plane and the parts that all shards share tell a shard.
extension ShardLoop {
  func deny(_ denial: PendingDenial, isOwner: Bool) {
    shard.deny(denial, isOwner: isOwner, nowMilliseconds: nowMilliseconds)
  }

  /// Hands a pending revocation to the host, and tells the shard when its reply may be sent.
  func save(_ denial: PendingDenial, in denials: HostDenials, from index: Int) {
    let bound = NIOLoopBound(self, eventLoop: loop)
    denials.add(denial, from: index) { [loop] in
      loop.execute {
        bound.value.shard.denialSaved(denial, nowMilliseconds: bound.value.nowMilliseconds)
      }
    }
  }

  func run(_ call: RedisCall, ticket: UInt64) {
    shard.run(call, ticket: ticket, nowMilliseconds: nowMilliseconds)
  }

  func credentialsChanged() {
    shard.credentialsChanged(configuration.credentials(), nowMilliseconds: nowMilliseconds)
  }

  func driverFreed(_ name: LockName) {
    shard.driverFreed(name, nowMilliseconds: nowMilliseconds)
  }

  func answerAsk(_ id: ClientID, _ position: UInt64, _ reply: SessionReply) {
    shard.answerAsk(id, position, reply, nowMilliseconds: nowMilliseconds)
  }

  func leaveAsk(
    _ id: ClientID, _ position: UInt64, _ reply: SessionReply, leftMilliseconds: Int64
  ) {
    shard.leaveAsk(
      id, position, reply, leftMilliseconds: leftMilliseconds, nowMilliseconds: nowMilliseconds)
  }

  func processGone(_ key: UInt64) {
    shard.processGone(key, nowMilliseconds: nowMilliseconds)
  }

  func allow(_ denial: PendingDenial) { shard.allow(denial) }

  func reportsChanged(_ reports: FailoverReports) { shard.host.reports = reports }

  func pushEvent(_ event: RESPValue) {
    shard.pushEvent(event, nowMilliseconds: nowMilliseconds)
  }

  /// Answers an operator's command. That may take long, and does not block this loop.
  func askConsole(_ ask: HostAsk) {
    let words = ask.arguments.map { String(decoding: $0, as: UTF8.self) }
    let question = ConsoleAsk(words: words, version: ask.version, peer: ask.peer)
    let bound = NIOLoopBound(self, eventLoop: loop)
    Task { [console = configuration.console, loop] in
      let answer = await console(question)
      loop.execute {
        if let isWatching = answer.isWatching {
          bound.value.shard.setWatching(ask.client, isWatching)
        }
        bound.value.answerAsk(ask.client, ask.position, .value(answer.reply))
      }
    }
  }

  /// Has a session's large data compressed on another thread.
  func pack(_ data: [UInt8], of id: ClientID, _ command: UInt64) {
    let bound = NIOLoopBound(self, eventLoop: loop)
    packing.async { [loop, level = configuration.proxy.sessions.compressionLevel] in
      let stored = StoredData(packing: data, level: level)
      loop.execute {
        let shard = bound.value
        shard.shard.packed(
          id, command: command, stored, nowMilliseconds: shard.nowMilliseconds)
      }
    }
  }

  func drain() {
    shard.drain(
      handOversMax: configuration.handOversMax / configuration.shards,
      nowMilliseconds: nowMilliseconds)
  }

  func endDrain() { shard.endDrain(nowMilliseconds: nowMilliseconds) }
}
