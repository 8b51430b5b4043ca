// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

extension [String] {
  /// The replies, with each error reduced to its code.
  var errorCodes: [String] { map { $0.hasPrefix("-") ? String($0.prefix { $0 != " " }) : $0 } }
}

/// Nothing that depends on a rejected command runs as if that command had never been sent.
@Suite struct RejectedStateTests {
  private let master = FakeMaster()
  private let rig: Rig
  private let client: FakeClient

  init() {
    rig = Rig.serving(master) {
      $0.blockingMax = 0
      $0.dedicatedMax = 1
      $0.waitMilliseconds = 500
    }
    client = rig.connect()
  }

  /// Sends a command while there is no master, then brings the master back.
  private func reject(_ command: String) {
    rig.announce(.failoverImpossible(reason: "no quorum"))
    #expect(rig.send(client, command).errorCodes == ["-NOMASTER"])
    rig.announce(.serving(isProvisional: false))
  }

  @Test func bodyDoesNotRunWhenNoConnectionIsFree() {
    rig.send(rig.connect(), "BLPOP jobs 0")
    rig.push(client, "MULTI", "INCR n", "INCR n", "EXEC", "GET n")
    rig.advance(600)
    #expect(
      client.replies().errorCodes == [
        "-OVERLOADED", "-OVERLOADED", "-OVERLOADED", "-EXECABORT", "nil",
      ])
  }

  @Test(arguments: [("EXEC", "-EXECABORT"), ("DISCARD", "+OK"), ("RESET", "+RESET")])
  func bodyDoesNotRunWhenTheMasterReturns(end: String, reply: String) {
    reject("MULTI")
    #expect(
      rig.send(client, "INCR n", "MULTI", "INCR n", end, "GET n").errorCodes == [
        "-NOMASTER", "-NOMASTER", "-NOMASTER", reply, "nil",
      ])
    rig.expectNothingHeld()
  }

  @Test func multiCanBeRetried() {
    reject("MULTI")
    #expect(rig.send(client, "MULTI", "INCR n", "EXEC") == ["+OK", "+QUEUED", "[:1]"])
  }

  @Test func execAfterRejectedWatchRunsNothing() {
    reject("WATCH n")
    #expect(rig.send(client, "MULTI", "INCR n", "EXEC") == ["+OK", "+QUEUED", "nil"])
    #expect(rig.send(client, "MULTI", "INCR n", "EXEC").last == "[:1]")
    reject("WATCH n")
    #expect(rig.send(client, "UNWATCH", "MULTI", "INCR n", "EXEC").last == "[:2]")
    rig.expectNothingHeld()
  }

  @Test func transactionLongAfterRejectedWatchFailsVisibly() {
    reject("WATCH n")
    rig.advance(11_000, step: 1_000)
    #expect(rig.send(client, "MULTI", "INCR n", "EXEC").errorCodes == ["-NOMASTER"])
    #expect(client.isClosed && master.store.appValues.isEmpty)
  }

  @Test func rejectedExecEndsItsTransaction() {
    rig.send(client, "MULTI", "INCR n")
    rig.fence()
    rig.push(client, "EXEC")
    rig.advance(600)
    #expect(client.replies().errorCodes == ["-NOMASTER"])
    rig.liftFence()
    #expect(
      rig.send(client, "GET n", "MULTI", "INCR n", "EXEC") == ["nil", "+OK", "+QUEUED", "[:1]"])
    rig.expectNothingHeld()
  }

  @Test func rejectedMultiReleasesWatchedKeysAtExec() {
    rig.send(client, "WATCH n")
    rig.fence()
    rig.push(client, "MULTI")
    rig.advance(600)
    rig.liftFence()
    #expect(
      rig.send(client, "INCR n", "EXEC").errorCodes == ["-NOMASTER", "-NOMASTER", "-EXECABORT"])
    #expect(rig.upstream.pool.dedicated.total == 0)
  }

  @Test func nothingRunsInTheOldDatabaseAfterRejectedSelect() {
    reject("SELECT 5")
    #expect(
      rig.send(client, "SET a 1", "GET a", "PING", "SELECT 5", "SET a 2").errorCodes == [
        "-NOMASTER", "-NOMASTER", "+PONG", "+OK", "+OK",
      ])
    #expect(master.store.appValues == [5: ["a": "2"]])
  }

  @Test(arguments: ["SUBSCRIBE news", "CLIENT TRACKING ON"])
  func rejectedModeChangeClosesTheClient(command: String) {
    reject(command)
    #expect(client.isClosed)
  }

  @Test(arguments: ["MULTI", "SELECT 5"]) func clientThatNeverRecoversIsClosed(command: String) {
    reject(command)
    rig.advance(11_000, step: 1_000)
    #expect(rig.send(client, "INCR n").errorCodes == ["-NOMASTER"])
    #expect(client.isClosed)
  }

  @Test(arguments: ["MULTI", "WATCH n", "SELECT 5"])
  func rejectionIsNotLostInAHandOver(command: String) {
    reject(command)
    rig.worker.drain(handOversMax: 10, nowMilliseconds: rig.now)
    rig.advance(2_000)
    #expect(rig.handedOver.isEmpty && client.isClosed)
  }

  @Test func retriedTransactionThatRanIsUncertain() {
    master.fault = { line, _ in line == "EXEC" ? .dropAfter : nil }
    rig.isRefusing = true
    rig.push(client, "MULTI", "SET a 1", "EXEC")
    rig.advance(2_000)
    #expect(master.store.appValues == [0: ["a": "1"]])
    #expect(client.replies().errorCodes.last == "-UNCERTAIN")
  }

  @Test func retriedWriteThatRanIsUncertainWhenTheRetryIsRefused() {
    master.fault = { [unowned master] line, _ in
      guard line == "SET a 1" else { return nil }
      return master.store.appValues.isEmpty ? .dropAfter : .error(FakeConnection.readOnly)
    }
    rig.send(client, "HOLDFAST.DURABILITY ASYNC")
    rig.push(client, "SET a 1")
    rig.advance(2_000)
    #expect(client.replies().errorCodes == ["-UNCERTAIN"])
  }
}
