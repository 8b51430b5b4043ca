// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Commands that wait for data, through failovers, crashes and the daemon's end.
@Suite struct BlockedCommands {
  private let old: FakeMaster
  private let next: FakeMaster
  private let rig: Rig

  init() {
    let store = FakeStore()
    old = FakeMaster(store: store)
    next = FakeMaster(port: 6380, runID: "run-b", store: store)
    old.isPatient = true
    next.isPatient = true
    rig = Rig.serving(old) { $0.sparesMax = 3 }
  }

  private func pops(_ master: FakeMaster) -> [String] {
    master.log.filter { $0.hasPrefix("BLPOP") }
  }

  /// Counts the `CLIENT UNBLOCK`s. The first one comes before the command that it is about.
  private func countQuestions() -> () -> Int {
    var count = 0
    old.fault = { line, _ in
      guard line.hasPrefix("CLIENT UNBLOCK") else { return nil }
      count += 1
      return count == 1 ? .bytes(Array(":0\r\n".utf8), isLast: false) : nil
    }
    return { count }
  }

  /// The daemon stops, and a worker's next pop comes before it is told so: a reply that finds the
  /// connection ended would take a job with it.
  @Test func clientWithCommandInFlightIsNotBetweenRequests() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "PING")
    #expect(rig.worker.isBetweenRequests(client.id))
    master.isFrozen = true
    rig.push(client, "BRPOP q 0")
    rig.pump()
    #expect(!rig.worker.isBetweenRequests(client.id))
  }

  @Test func resumesOnNewMasterWithRemainingTimeout() {
    let timed = rig.connect()
    let endless = rig.connect()
    rig.send(timed, "BLPOP q 30")
    rig.send(endless, "BLPOP r 0")
    rig.advance(10_000)
    rig.fence()
    #expect(timed.replies().isEmpty && endless.replies().isEmpty, "nobody notices")
    #expect(
      old.readyConnections.allSatisfy { $0.blockedOn == nil }, "nothing is taken from the old")
    rig.advance(500)
    #expect(pops(old).count == 2)
    rig.serve(next)
    rig.advance(100)
    #expect(Set(pops(next)) == ["BLPOP q 19.500", "BLPOP r 0"])
    let other = rig.connect()
    rig.send(other, "RPUSH q x", "RPUSH r y")
    #expect(timed.replies() == ["[q x]"] && endless.replies() == ["[r y]"])
    rig.expectNothingHeld()
    #expect(rig.worker.statistics.uncertain == 0 && rig.worker.statistics.closedBlocked == 0)
  }

  @Test func resumesOnOldMasterAfterAbortedFailover() {
    let client = rig.connect()
    rig.send(client, "BLPOP q 30")
    rig.fence()
    rig.liftFence()
    rig.advance(100)
    #expect(pops(old).count == 2)
    rig.send(rig.connect(), "RPUSH q x")
    #expect(client.replies() == ["[q x]"])
    rig.expectNothingHeld()
  }

  /// A lost watch is as if the key had changed, which it has.
  @Test(arguments: [true, false])
  func watchStillGuardsTransactionAfterResume(_ isSwitched: Bool) {
    let client = rig.connect()
    rig.send(client, "WATCH a")
    rig.send(client, "BLPOP q 0")
    rig.fence()
    if isSwitched { rig.serve(next) } else { rig.liftFence() }
    rig.advance(200)
    rig.send(rig.connect(), "SET a 1", "RPUSH q x")
    #expect(client.replies() == ["[q x]"])
    #expect(rig.send(client, "MULTI", "SET a 2", "EXEC") == ["+OK", "+QUEUED", "nil"])
    rig.expectNothingHeld()
  }

  @Test(arguments: [true, false])
  func subscriptionsSurviveResume(_ isSwitched: Bool) {
    let rig = Rig.serving(old) { ($0.sparesMax, $0.closesSubscribers) = (3, false) }
    let client = rig.connect()
    rig.send(client, "HELLO 3", "SUBSCRIBE c", "BLPOP q 30")
    rig.advance(10_000)
    rig.fence()
    if isSwitched { rig.serve(next) } else { rig.liftFence() }
    rig.advance(200)
    let master = isSwitched ? next : old
    master.publish("c", "m")
    rig.pump()
    #expect(client.replies() == [">[message c m]"])
    let left = pops(master).last?.split(separator: " ").last.flatMap { Double($0) }
    #expect((19...20).contains(left ?? 0), "\(pops(master))")
    rig.send(rig.connect(), "RPUSH q x")
    #expect(client.replies() == ["[q x]"])
    rig.expectNothingHeld()
  }

  /// Otherwise its client takes it for the answer to the next command.
  @Test func skippedReplyStaysSkippedAfterResume() {
    let client = rig.connect()
    rig.send(client, "CLIENT REPLY SKIP", "BLPOP q 0")
    rig.fence()
    rig.liftFence()
    rig.advance(100)
    rig.send(rig.connect(), "RPUSH q x")
    #expect(rig.send(client, "PING") == ["+PONG"])
    rig.expectNothingHeld()
  }

  @Test func elementPoppedBeforeFenceIsHeldUntilFenceLifts() {
    let client = rig.connect()
    rig.send(client, "BLPOP q 30")
    old.isHoldingReplies = true
    let pusher = rig.connect()
    rig.push(pusher, "RPUSH q x")
    rig.pump()
    rig.fence()
    old.isHoldingReplies = false
    rig.pump()
    #expect(client.replies().isEmpty, "the coming master may lack what it took")
    rig.liftFence()
    #expect(client.replies() == ["[q x]"])
    #expect(pops(old).count == 1)
    rig.expectNothingHeld()
  }

  @Test(arguments: [true, false])
  func lostPopClosesClientOrIsUncertain(_ isClosed: Bool) {
    let rig = Rig.serving(old) { $0.areLostPopsClosed = isClosed }
    let client = rig.connect()
    rig.push(client, "SET a 1", "BLPOP q 0")
    rig.pump()
    rig.cut(old)
    rig.advance(200)
    #expect(client.isClosed == isClosed)
    let replies = client.replies().map { $0.hasPrefix("-") ? String($0.prefix(10)) : $0 }
    #expect(replies == (isClosed ? ["+OK"] : ["+OK", "-UNCERTAIN"]))
    #expect(rig.worker.statistics.closedBlocked == (isClosed ? 1 : 0))
    rig.expectNothingHeld()
  }

  @Test func closesClientIfUnblockIsForbidden() {
    old.fault = { line, _ in
      line.hasPrefix("CLIENT UNBLOCK")
        ? .error("NOPERM no permission to run 'client|unblock'") : nil
    }
    let client = rig.connect()
    rig.send(client, "BLPOP q 0")
    rig.fence()
    #expect(client.isClosed && client.replies().isEmpty)
    rig.serve(next)
    rig.expectNothingHeld()
  }

  @Test func closesClientIfUnblockIsLost() {
    old.fault = { line, _ in line.hasPrefix("CLIENT UNBLOCK") ? .dropBefore : nil }
    let client = rig.connect()
    rig.send(client, "BLPOP q 0")
    rig.fence()
    #expect(client.isClosed)
    rig.serve(next)
    rig.expectNothingHeld()
  }

  @Test func retriesUnblockThatOvertookCommand() {
    let client = rig.connect()
    rig.send(client, "BLPOP q 0")
    let count = countQuestions()
    rig.fence()
    rig.advance(100)
    #expect(count() == 2)
    rig.serve(next)
    rig.advance(100)
    #expect(pops(next) == ["BLPOP q 0"] && !client.isClosed)
  }

  @Test func resumesAfterDemotionUnblocksCommand() {
    let client = rig.connect()
    rig.send(client, "BLPOP q 30")
    rig.advance(5_000)
    for connection in old.readyConnections where connection.blockedOn != nil {
      connection.blockedOn = nil
      connection.outbox.writeError(
        "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)"
      )
    }
    rig.announce(.waiting(reason: "a demotion"))
    rig.pump()
    rig.serve(next)
    rig.advance(200)
    #expect(pops(next).count == 1 && pops(next)[0].hasPrefix("BLPOP q 24.9"), "\(pops(next))")
    #expect(client.replies().isEmpty && !client.isClosed)
  }

  /// The wait for a connection, before the command blocked, must not count.
  @Test func resumesAfterDemotionDespiteEarlierConnectionWait() {
    let workers = (0..<6).map { _ in rig.connect() }
    for worker in workers { rig.push(worker, "BLPOP q 0") }
    rig.advance(30_000)
    #expect(pops(old).count == 6)
    for connection in old.readyConnections where connection.blockedOn != nil {
      connection.blockedOn = nil
      connection.outbox.writeError(
        "UNBLOCKED force unblock from blocking operation, instance state changed")
    }
    rig.pump()
    rig.serve(next)
    rig.advance(500)
    #expect(pops(next).count == 6)
    #expect(workers.allSatisfy { $0.replies().isEmpty && !$0.isClosed })
  }

  /// A worker that died while its pop waited for a master must not take an element with it.
  @Test func doesNotSendPopOfDisconnectedClient() {
    rig.announce(.waiting(reason: "gone"))
    let client = rig.connect()
    rig.push(client, "BLPOP q 0")
    rig.advance(100)
    rig.worker.clientInputEnded(client.id, nowMilliseconds: rig.now)
    rig.serve(next)
    rig.advance(100)
    #expect(pops(next).isEmpty && client.isClosed)
    rig.expectNothingHeld()
  }

  /// `printf 'BLPOP q 0' | nc`: the question may overtake the command.
  @Test func retriesUnblockForDisconnectedClient() {
    let client = rig.connect()
    rig.send(client, "BLPOP q 0")
    let count = countQuestions()
    rig.worker.clientInputEnded(client.id, nowMilliseconds: rig.now)
    rig.advance(300)
    #expect(count() == 2 && client.isClosed)
    rig.expectNothingHeld()
  }

  /// Who has sent everything, and still reads, gets what comes until its wait is ended.
  @Test func halfClosedClientReceivesReplyInFlight() {
    let client = rig.connect()
    rig.send(client, "BLPOP q 0")
    rig.push(rig.connect(), "RPUSH q a")
    rig.worker.clientInputEnded(client.id, nowMilliseconds: rig.now)
    rig.pump()
    #expect(client.replies() == ["[q a]"])
    #expect(client.isClosed)
    rig.expectNothingHeld()
  }

  @Test func blockedCommandsDoNotDelayShutdown() {
    let popping = rig.connect()
    let waiting = rig.connect()
    let quiet = rig.connect()
    old.isHoldingWaits = true
    rig.send(waiting, "HOLDFAST.DURABILITY ASYNC")
    rig.send(popping, "BLPOP q 0")
    #expect(rig.send(waiting, "SET a 1", "WAIT 9 600000") == ["+OK"])
    rig.send(quiet, "PING")
    rig.advance(100)
    rig.worker.drain(nowMilliseconds: rig.now)
    rig.pump()
    #expect(popping.isClosed && popping.replies().isEmpty, "nothing was taken, and nothing said")
    #expect(waiting.isClosed && waiting.replies() == [":0"], "as things stand")
    #expect(rig.worker.isDrained)
    #expect(old.store.values[0]?["q"] == nil)
  }

  @Test func deliversElementPoppedDuringShutdown() {
    let client = rig.connect()
    rig.send(client, "BLPOP q 0")
    old.isHoldingReplies = true
    rig.push(rig.connect(), "RPUSH q x")
    rig.pump()
    rig.worker.drain(nowMilliseconds: rig.now)
    old.isHoldingReplies = false
    rig.pump()
    rig.advance(300)
    #expect(client.replies() == ["[q x]"] && client.isClosed)
    #expect(rig.worker.isDrained)
  }

  @Test func shutdownClosesClientsWaitingToResume() {
    let client = rig.connect()
    rig.send(client, "BLPOP q 0")
    rig.fence()
    rig.worker.drain(nowMilliseconds: rig.now)
    rig.pump()
    #expect(client.isClosed && client.replies().isEmpty)
    #expect(rig.worker.isDrained)
  }

  @Test func timeBlockedCountsTowardNeitherDeadlineNorWaitStatistics() {
    let rig = Rig.serving(old) {
      $0.sparesMax = 1
      $0.dedicatedMax = 1
      $0.waitMilliseconds = 2_000
    }
    let holder = rig.connect()
    rig.send(holder, "MULTI")
    let client = rig.connect()
    rig.send(client, "BLPOP q 0")
    rig.advance(1_000)
    rig.send(holder, "DISCARD")
    rig.advance(30_000)
    #expect(pops(old).count == 1, "it waited for a connection, then for data")
    rig.fence()
    rig.advance(1_000)
    rig.serve(next)
    rig.advance(100)
    #expect(client.replies().isEmpty && !client.isClosed)
    rig.send(rig.connect(), "RPUSH q x")
    #expect(client.replies() == ["[q x]"])
    #expect(rig.worker.statistics.longestWaitMilliseconds <= 2_000)
    rig.expectNothingHeld()
  }

  @Test(arguments: [true, false])
  func lostReplyClosesQueueConsumerIfConfigured(_ isClosed: Bool) {
    let rig = Rig.serving(old) { $0.areLostPopsClosed = isClosed }
    let worker = rig.connect()
    let app = rig.connect()
    rig.send(rig.connect(), "RPUSH q x")
    #expect(rig.send(worker, "BLPOP q 0") == ["[q x]"])
    old.fault = { line, _ in line.hasPrefix("INCR") ? .dropAfter : nil }
    rig.push(worker, "SET b 1", "INCR a")
    rig.push(app, "INCR c")
    rig.advance(500)
    #expect(app.replies().first?.hasPrefix("-UNCERTAIN") == true && !app.isClosed)
    #expect(worker.isClosed == isClosed)
    #expect(!worker.replies().contains { $0.hasPrefix("-") } == isClosed)
    #expect(rig.worker.statistics.closedBlocked == (isClosed ? 1 : 0))
    rig.expectNothingHeld()
  }

  @Test(arguments: [
    ("BLPOP a b 30", 19_500, "BLPOP a b 19.500"), ("BRPOPLPUSH a b 3", 7, "BRPOPLPUSH a b 0.007"),
    ("BLMPOP 30 1 a LEFT", 1_000, "BLMPOP 1.000 1 a LEFT"),
    ("BZMPOP 30 1 a MIN", -5, "BZMPOP 0.001 1 a MIN"),
    (
      "XREADGROUP GROUP block 1 BLOCK 9000 STREAMS s >", 500,
      "XREADGROUP GROUP block 1 BLOCK 500 STREAMS s >"
    ),
    ("XREAD BLOCK 900 STREAMS a $", 250, "XREAD BLOCK 250 STREAMS a $"),
    ("XREADGROUP GROUP g c BLOCK 900 STREAMS a >", 0, "XREADGROUP GROUP g c BLOCK 1 STREAMS a >"),
  ])
  func rewritesTimeoutToRemainingTime(_ line: String, _ left: Int64, _ expected: String) throws {
    let words = line.split(separator: " ").map { Array($0.utf8) }
    let command = RequestArguments.withView(of: words) { arguments in
      let name = String(decoding: words[0], as: UTF8.self)
      return BlockingTimeout.command(name, arguments, waitingMilliseconds: left)
    }
    #expect(try #require(command) == Rig.bytes([expected]))
  }
}
