// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing

@testable import Sessions

/// The host's queue of locks, without Redis.
@Suite struct LockTableTests {
  private let lock = "SESSION.LOCK \(LockRig.id)"

  @Test func busyErrorIncludesRemainingTTL() {
    var rig = LockRig()
    rig.send(1, lock + " TTL 500")
    #expect(rig.holds(1))
    rig.now += 100
    rig.send(2, lock)
    #expect(
      rig.answers[2] == [
        .error("LOCKBUSY the lock is held for another 400 ms unless it is released")
      ])
    rig.now += 400
    rig.send(2, lock)
    #expect(rig.holds(2), "its time is over")
    #expect((rig.fencing(2) ?? 0) > (rig.fencing(1) ?? 0))
  }

  @Test func waitersAreServedInOrderWithoutAskingRedisMeanwhile() throws {
    var rig = LockRig()
    rig.send(1, lock)
    for waiter: UInt64 in 2...5 { rig.send(waiter, lock + " WAIT 5000") }
    #expect(rig.order == [1])
    rig.advance(1000)
    #expect(rig.model.given.values.first?.count == 1)
    for holder: UInt64 in 1...4 {
      let token = try #require(rig.last(holder))
      rig.send(holder, "SESSION.UNLOCK \(LockRig.id) \(token)")
      #expect(rig.last(holder) == "1" && rig.holds(holder + 1))
    }
    #expect(rig.table.statistics.handedOver == 4)
    #expect(rig.order == [1, 1, 2, 2, 3, 3, 4, 4, 5])
  }

  @Test func lockWaitTimesOut() {
    var rig = LockRig()
    rig.send(1, lock)
    rig.send(2, lock + " WAIT 300")
    rig.advance(299)
    #expect(rig.answers[2] == nil)
    rig.advance(2)
    #expect(rig.last(2) == "LOCKBUSY")
    rig.send(1, "SESSION.UNLOCK \(LockRig.id) \(rig.last(1) ?? "")")
    #expect(rig.answers[2]?.count == 1)
    #expect(rig.table.entries.isEmpty, "nothing is left behind")
    #expect(rig.table.waiterCount == 0 && rig.table.heldCounts.isEmpty)
  }

  /// A driver that lost its connection asks the next daemon; an error would be its user's.
  @Test func shutdownSendsWaitersToNewProcess() {
    var rig = LockRig()
    rig.send(1, lock)
    rig.send(2, lock + " WAIT 5000")
    rig.table.stop(nowMilliseconds: rig.now, random: &rig.random)
    rig.settle()
    #expect(rig.sentAway == [2])
    rig.send(3, lock + " WAIT 5000")
    rig.send(4, lock)
    #expect(rig.sentAway == [2, 3])
    #expect(rig.last(4) == "LOCKBUSY" && rig.answers[2] == nil && rig.answers[3] == nil)
  }

  @Test func pollsLockHeldByAnotherHost() {
    var other = LockRig(seed: 2)
    other.send(1, lock + " TTL 2000")
    var rig = LockRig()
    rig.model = other.model
    rig.send(1, lock)
    #expect(rig.last(1) == "LOCKBUSY")
    rig.send(2, lock + " WAIT 5000")
    rig.isKeeping = true
    var asked = 0
    while rig.answers[2] == nil, rig.now < 1_010_000 {
      rig.advance(1)
      asked += rig.kept.count
      for (ticket, call) in rig.kept { rig.answer(ticket, call) }
      rig.kept = []
      rig.settle()
    }
    #expect(rig.holds(2))
    #expect((80...400).contains(asked), "\(asked) attempts in two seconds")
    #expect(rig.now - 1_000_000 <= 2_010, "at once when the holder's time is over")
  }

  /// Three busy clients of one host would keep all others out for ever.
  @Test func anotherHostIsLetInAfterAFewHandOvers() {
    var rig = LockRig()
    for client in UInt64(1)...8 { rig.send(client, lock + " WAIT 60000") }
    rig.model.isWantedElsewhere = true
    var holders = 0
    while let client = (UInt64(1)...8).first(where: { rig.holds($0) }) {
      holders += 1
      rig.send(client, "SESSION.UNLOCK \(LockRig.id) \(rig.last(client) ?? "")")
    }
    #expect(holders == 4)
    rig.advance(20)
    #expect(!(1...8).contains { rig.holds($0) }, "whoever waits elsewhere asks within 20 ms")
    rig.advance(10)
    #expect((1...8).contains { rig.holds($0) })
  }

  @Test func waitingForOwnLockFailsImmediately() throws {
    var rig = LockRig()
    rig.send(1, lock + " TTL 9000 SCOPE CONNECTION")
    let token = try #require(rig.last(1))
    rig.send(1, lock + " WAIT 5000")
    #expect(
      rig.answers[1]?.last
        == .error(
          "LOCKBUSY this connection already holds the lock for another 9000 ms; release it before "
            + "locking again"))
    rig.send(1, lock + " WAIT 10000")
    #expect(rig.answers[1]?.count == 2, "the lock's time is over before the wait is")
    rig.advance(9010)
    #expect(rig.holds(1) && rig.last(1) != token)

    // In a pool, another connection may bring the UNLOCK.
    rig = LockRig()
    rig.send(1, process: 50, lock + " TTL 9000")
    rig.send(1, process: 50, lock + " WAIT 5000")
    #expect(rig.answers[1]?.count == 1)
    rig.send(2, process: 50, "SESSION.UNLOCK \(LockRig.id) \(rig.last(1) ?? "")")
    #expect(rig.answers[1]?.count == 2 && rig.holds(1))
  }

  /// A pipeline of UNLOCK and LOCK.
  @Test func clientMayWaitForLockThatItIsReleasing() throws {
    var rig = LockRig()
    rig.send(1, lock + " TTL 9000 SCOPE CONNECTION")
    let token = try #require(rig.last(1))
    rig.isKeeping = true
    rig.send(1, "SESSION.UNLOCK \(LockRig.id) \(token)")
    rig.send(1, lock + " WAIT 5000")
    #expect(rig.answers[1]?.count == 1)
    for (ticket, call) in rig.kept { rig.answer(ticket, call) }
    rig.kept = []
    rig.isKeeping = false
    rig.settle()
    #expect(rig.answers[1]?.count == 3 && rig.holds(1))
  }

  @Test func retriesAreCapped() {
    var other = LockRig(seed: 2)
    other.send(1, lock + " TTL 60000")
    var rig = LockRig()
    rig.model = other.model
    rig.send(2, lock + " WAIT 60000 RETRIES 3")
    rig.advance(10_000)
    #expect(rig.last(2) == "LOCKBUSY")
    #expect(rig.table.entries.isEmpty)
  }

  @Test func grantsNoLockWithoutVerifiedMaster() {
    var rig = LockRig(isVerified: false)
    rig.send(1, lock)
    #expect(rig.last(1) == "NOMASTER")
    rig.send(2, lock + " WAIT 1000")
    rig.send(3, lock + " WAIT 100")
    rig.advance(500)
    #expect(rig.answers[2] == nil && rig.last(3) == "NOMASTER")
    rig.verified(true)
    #expect(rig.holds(2))
    rig.verified(false)
    rig.send(2, "SESSION.UNLOCK \(LockRig.id) \(rig.last(2) ?? "")")
    #expect(rig.last(2) == "1", "freeing is no grant")
  }

  @Test func aDeadProcessFreesItsLocksOnceItIsSettled() {
    var rig = LockRig()
    rig.send(1, process: 50, lock)
    rig.send(2, process: 50, lock + " WAIT 5000")
    rig.send(3, process: 51, lock + " WAIT 5000")
    rig.gone(.connection(1))
    rig.settled(.connection(1))
    rig.advance(100)
    #expect(rig.answers[3] == nil, "the process lives: its pool was reconnected")
    rig.gone(.process(50))
    #expect(rig.answers[3] == nil, "what it has sent may still be under way")
    #expect(rig.last(2)?.hasPrefix("LOCKBUSY") == true, "its connection may be a child's now")
    rig.settled(.process(50))
    #expect(rig.holds(3) && !rig.holds(2))
    #expect(rig.table.statistics.freedByDeath == 1)
  }

  @Test func aConnectionsLockEndsWithIt() {
    var rig = LockRig()
    rig.send(1, process: 50, lock + " SCOPE CONNECTION")
    rig.send(2, process: 50, lock + " WAIT 5000")
    rig.gone(.connection(1))
    rig.settled(.connection(1))
    #expect(rig.holds(2))
  }

  @Test func releasesLockGrantedAfterDisconnect() {
    var rig = LockRig()
    rig.isKeeping = true
    rig.send(1, lock)
    rig.send(2, lock + " WAIT 5000")
    rig.gone(.connection(1))
    rig.answerKept()
    #expect(rig.answers[1] == nil && rig.holds(2))
    #expect(rig.model.given.values.first?.count == 2)
  }

  @Test func releasesLockGrantedAfterWaitTimeout() {
    var other = LockRig(seed: 2)
    other.send(1, lock + " TTL 50")
    var rig = LockRig()
    rig.model = other.model
    rig.send(1, lock + " WAIT 100")
    rig.isKeeping = true
    rig.advance(200)
    #expect(rig.last(1) == "LOCKBUSY")
    rig.answerKept()
    #expect(rig.answers[1]?.count == 1)
    rig.send(2, lock)
    #expect(rig.holds(2), "it was freed again")
  }

  @Test(arguments: [false, true]) func aShortWaitOutlastsRedisFirstReply(hasTicked: Bool) {
    var rig = LockRig()
    rig.isKeeping = true
    rig.send(1, lock + " WAIT 10")
    rig.send(2, lock + " WAIT 10")
    if hasTicked { rig.advance(50) } else { rig.now += 50 }
    rig.answerKept()
    rig.advance(1)
    #expect(rig.holds(1) && rig.last(2) == "LOCKBUSY")
  }

  @Test func retriesLostReplyWithSameToken() {
    var rig = LockRig()
    rig.isKeeping = true
    rig.send(1, lock + " WAIT 5000")
    for (_, call) in rig.kept { _ = rig.model.run(call, at: rig.now) }
    rig.fail("NOMASTER none for 15 s")
    rig.isKeeping = false
    rig.advance(1000)
    #expect(rig.holds(1))
    #expect(rig.model.given.values.first?.count == 1, "it was its own already")
  }

  /// Else it would be held by nobody until its time is over, which may be an hour.
  @Test(arguments: [false, true]) func uncertainGrantLeavesNoOrphanedLock(isWaiting: Bool) {
    var rig = LockRig()
    rig.isKeeping = true
    rig.send(1, lock + " TTL 3600000" + (isWaiting ? " WAIT 60000" : ""))
    rig.send(2, lock + " WAIT 60000")
    for (_, call) in rig.kept { _ = rig.model.run(call, at: rig.now) }
    rig.fail("UNCERTAIN it may have been executed")
    rig.isKeeping = false
    rig.advance(1000)
    #expect(rig.last(1) == "UNCERTAIN" || isWaiting, "it goes on waiting, if it may")
    #expect(rig.holds(isWaiting ? 1 : 2) && !rig.holds(isWaiting ? 2 : 1))
  }

  @Test(arguments: ["", " WAIT 100", " WAIT 14000"], [1, 2])
  func aDelayedGrantDoesNotMakeAFreeLockBusy(options: String, delayCount: Int) {
    var rig = LockRig()
    rig.isKeeping = true
    rig.send(1, lock + options)
    for _ in 0..<delayCount {
      rig.advance(15_000)
      if let (ticket, call) = rig.kept.popLast() { rig.answer(ticket, call) }
      rig.settle()
    }
    rig.answerKept()
    #expect(delayCount == 1 ? rig.holds(1) : rig.last(1) == "NOMASTER")
    rig.send(2, lock)
    #expect(rig.holds(2) != rig.holds(1))
  }

  /// A call that was under way is sent again to the next master, which may be given up.
  @Test func withholdsGrantFromUnverifiedMaster() {
    var rig = LockRig()
    rig.isKeeping = true
    rig.send(1, lock + " WAIT 5000")
    rig.verified(false)
    rig.answerKept()
    #expect(rig.answers[1] == nil)
    rig.verified(true)
    #expect(rig.holds(1))
  }

  /// A driver that has waited long enough closes its connection just when the lock is its own.
  @Test func aLockWhoseAnswerWasNotReadIsFreed() {
    var rig = LockRig()
    rig.send(1, process: 50, lock)
    rig.send(2, lock + " WAIT 5000")
    rig.unread(1, position: 1)
    #expect(!rig.holds(2), "the answer to a later command")
    rig.unread(1, position: 0)
    #expect(rig.holds(2))
  }

  @Test func processExitReleasesLockExtendedUnderNewID() throws {
    var rig = LockRig()
    rig.send(1, process: 50, lock + " TTL 1000")
    let token = try #require(rig.last(1))
    // As SESSION.REGENERATE does it.
    let new = String(repeating: "cd", count: 32)
    let stored = try #require(SessionID(Array(new.utf8))).stored(as: .hashed)
    let old = try #require(rig.model.values.keys.first)
    let held = rig.model.values.removeValue(forKey: old)
    rig.model.values[SessionKeys(prefix: "").lock(stored)] = held
    rig.send(1, process: 50, "SESSION.EXTEND \(new) \(token) 60000")
    #expect(rig.last(1) == "1")
    rig.advance(2000)
    rig.gone(.process(50))
    rig.settled(.process(50))
    rig.send(2, "SESSION.LOCK \(new)")
    #expect(rig.holds(2))
  }

  @Test(arguments: ["OOM command not allowed", "NOPERM no", "MISCONF x"])
  func passesRedisErrorsThrough(_ text: String) {
    var rig = LockRig()
    rig.isKeeping = true
    rig.send(1, lock + " WAIT 5000")
    rig.fail(text)
    #expect(rig.answers[1] == [.error(text)])
    #expect(rig.table.waiterCount == 0)
  }

  @Test func retriesReleaseOfDeadProcessLock() {
    var rig = LockRig()
    rig.send(1, process: 50, lock + " TTL 3000")
    rig.isKeeping = true
    rig.gone(.process(50))
    rig.settled(.process(50))
    #expect(rig.kept.count == 1)
    for _ in 0..<5 {
      rig.fail("NOMASTER")
      rig.advance(150)
      #expect(rig.kept.count == 1)
    }
    rig.answerKept()
    #expect(rig.table.entries.isEmpty)
    rig.send(2, lock)
    #expect(rig.holds(2))
  }

  @Test func extendsAndFreesOnlyWithTheToken() {
    var rig = LockRig()
    rig.send(1, lock + " TTL 1000")
    let token = rig.last(1) ?? ""
    rig.send(1, "SESSION.EXTEND \(LockRig.id) \(token) 5000")
    #expect(rig.last(1) == "1")
    rig.send(2, "SESSION.UNLOCK \(LockRig.id) other")
    #expect(rig.last(2) == "0")
    rig.now += 3000
    rig.send(3, lock)
    #expect(rig.last(3) == "LOCKBUSY")
    rig.send(2, "SESSION.UNLOCK \(LockRig.id) \(token)")
    #expect(rig.last(2) == "1")
    rig.send(2, "SESSION.EXTEND \(LockRig.id) \(token) 5000")
    #expect(rig.last(2) == "0")
  }

  @Test func hasLimits() {
    var configuration = LockConfiguration()
    configuration.waitersPerLockMax = 2
    configuration.locksPerOwnerMax = 1
    var rig = LockRig(configuration)
    rig.send(1, lock)
    for waiter: UInt64 in 2...4 { rig.send(waiter, lock + " WAIT 1000") }
    #expect(rig.last(4) == "OVERLOADED")
    rig.send(1, "SESSION.LOCK \(String(repeating: "cd", count: 32))")
    #expect(rig.last(1) == "OVERLOADED")
  }

  @Test(
    arguments: [
      ("LOCK", "ERR"), ("LOCK x", "NOSESSION"), ("LOCK ID WAIT", "ERR"), ("LOCK ID WAIT x", "ERR"),
      ("LOCK ID WAIT -1", "ERR"), ("LOCK ID TTL 0", "ERR"), ("LOCK ID SCOPE HOST", "ERR"),
      ("LOCK ID NOW", "ERR"), ("LOCK ID WAIT 1 WAIT 1", "ERR"), ("UNLOCK x", "ERR"),
      ("EXTEND ID y z", "ERR"), ("UNLOCK x y", "NOSESSION"), ("GET ID", "ERR"), ("GOT ID", "ERR"),
      ("LOCK ID wait 10 retries 2 ttl 5 scope connection", nil),
    ] as [(String, String?)])
  func readsItsArguments(_ line: String, _ word: String?) {
    var rig = LockRig()
    rig.send(1, "SESSION." + line.replacing("ID", with: LockRig.id))
    #expect(rig.answers[1]?.count == 1)
    if let word { #expect(rig.last(1) == word) } else { #expect(rig.holds(1)) }
  }

  @Test(arguments: [false, true]) func aDriversLockEndsWithItsOwner(isConnectionScope: Bool) {
    var rig = LockRig()
    let name = LockName(Array("S_LOCK".utf8), database: 3)
    rig.model.values[name.key] = .init(token: [5], expiryMilliseconds: rig.now + 30_000)
    let client = LockClient(connection: 1, position: 0, process: 50)
    let lock = HeldLock(
      name: name, token: [5], expiryMilliseconds: rig.now + 30_000,
      isConnectionScope: isConnectionScope)
    rig.table.driverTook(lock, client)
    #expect(rig.table.held(by: 1) == [lock])
    rig.gone(.connection(1))
    rig.settled(.connection(1))
    #expect((rig.model.values[name.key] == nil) == isConnectionScope)
    rig.gone(.process(50))
    rig.settled(.process(50))
    #expect(rig.model.values[name.key] == nil && rig.freed == [name])
    #expect(rig.table.entries.isEmpty && rig.table.heldCounts.isEmpty)
  }

  /// While the daemon restarted, another connection may have freed it.
  @Test(arguments: [false, true]) func lockFromBeforeRestartIsVerifiedInRedis(isStillHeld: Bool) {
    var former = LockRig()
    former.send(1, "SESSION.LOCK \(LockRig.id) TTL 30000")
    let lock = former.table.held(by: 1)[0]
    var rig = LockRig(seed: 2)
    if isStillHeld { rig.model = former.model }
    rig.table.driverTook(lock, LockClient(connection: 1, position: .max, process: 50))
    rig.send(2, "SESSION.LOCK \(LockRig.id)")
    #expect(rig.holds(2) == !isStillHeld)
  }

  /// A process that has ended has left its connection to a child.
  @Test func lockOnInheritedConnectionHasConnectionScope() {
    var rig = LockRig()
    var client = LockClient(connection: 1, position: 0, process: 50)
    client.isInherited = true
    let words = ["SESSION.LOCK", LockRig.id].map { Array($0.utf8) }
    rig.table.execute(words, of: client, nowMilliseconds: rig.now, random: &rig.random)
    rig.settle()
    rig.gone(.process(50))
    rig.settled(.process(50))
    rig.send(2, "SESSION.LOCK \(LockRig.id)")
    #expect(rig.holds(1) && rig.last(2) == "LOCKBUSY")
    rig.gone(.connection(1))
    rig.settled(.connection(1))
    rig.send(3, "SESSION.LOCK \(LockRig.id)")
    #expect(rig.holds(3))
  }

  @Test func doesNotReleaseDriverLockWithNewOwner() {
    var rig = LockRig()
    let name = LockName(Array("S_LOCK".utf8), database: 0)
    rig.model.values[name.key] = .init(token: [6], expiryMilliseconds: rig.now + 30_000)
    let client = LockClient(connection: 1, position: 0, process: 50)
    rig.table.driverTook(
      HeldLock(
        name: name, token: [5], expiryMilliseconds: rig.now + 30_000, isConnectionScope: false),
      client)
    rig.gone(.process(50))
    rig.settled(.process(50))
    #expect(rig.model.values[name.key]?.token == [6])
    rig.table.driverTook(
      HeldLock(
        name: name, token: [7], expiryMilliseconds: rig.now + 30_000, isConnectionScope: false),
      client)
    rig.table.driverFreed(name)
    #expect(rig.table.entries.isEmpty)
  }

  @Test func nonWaitingRequestCompletesDuringShutdown() {
    var rig = LockRig()
    rig.isKeeping = true
    rig.send(1, lock)
    rig.table.stop(nowMilliseconds: rig.now, random: &rig.random)
    rig.answerKept()
    #expect(rig.holds(1))
  }

  @Test func listsHolderWithHandleInsteadOfSessionID() {
    var rig = LockRig()
    rig.send(1, lock)
    rig.send(2, lock + " WAIT 1000")
    let views = rig.table.views(nowMilliseconds: rig.now)
    #expect(views.count == 1)
    #expect(views.first?.pid == 7 && views.first?.uid == 8 && views.first?.waiters == 1)
    #expect(views.first?.handle.count == 8)
    rig.send(3, "holdfast.locks")
    guard case .value(.array(let rows))? = rig.answers[3]?.last else {
      Issue.record("no list")
      return
    }
    #expect(rows.count == 1 && rows[0].dictionary?["pid"] == .integer(7))
    rig.table.answered(999, .null, nowMilliseconds: rig.now, random: &rig.random)
  }

  // MARK: What operators see

  private func times(_ rig: LockRig) -> [Int64?] {
    rig.table.views(nowMilliseconds: rig.now).map(\.ttlMilliseconds)
  }

  @Test func listsUnknownTTLAsNull() throws {
    var rig = LockRig()
    rig.isKeeping = true
    rig.send(1, lock)
    #expect(times(rig) == [nil], "its call is under way")
    let (ticket, call) = try #require(rig.kept.first)
    rig.answer(ticket, call)
    rig.settle()
    #expect(times(rig) == [10_000])

    var unverified = LockRig(isVerified: false)
    unverified.send(1, lock + " WAIT 1000")
    #expect(times(unverified) == [nil], "it waits, and nobody was asked")
    unverified.send(9, "HOLDFAST.LOCKS")
    guard case .value(.array(let rows))? = unverified.answers[9]?.last else {
      Issue.record("HOLDFAST.LOCKS answers rows")
      return
    }
    #expect(rows.first?.dictionary?["ttl"] == .null)
  }

  /// Redis counts from when it was asked. With `durability.mode: replicated` the answer may come
  /// ten seconds later, as the lock ends.
  @Test func reacquiresLockGrantedNearExpiry() {
    var rig = LockRig()
    rig.isKeeping = true
    rig.send(1, lock + " TTL 10000 WAIT 15000")
    rig.send(2, "SESSION.LOCK \(String(repeating: "cd", count: 32)) TTL 10000")
    rig.now += 7000
    rig.answerKept()
    rig.advance(100)
    #expect(rig.holds(1) && rig.holds(2))
    #expect(rig.table.entries.values.first?.holder?.expiryMilliseconds ?? 0 > rig.now + 9000)
  }

  /// A request beside a login comes with the old id: it is not to wait for what it never gets.
  @Test func replacedIDIsRefusedImmediately() throws {
    var rig = LockRig()
    rig.isKeeping = true
    rig.send(1, lock + " WAIT 5000")
    rig.send(2, lock + " WAIT 5000")
    for _ in 1...2 {
      let (ticket, _) = rig.kept.removeFirst()
      rig.table.answered(
        ticket, .array([.text("MOVED"), .integer(0)]), nowMilliseconds: rig.now, random: &rig.random
      )
      rig.settle()
    }
    #expect([rig.last(1), rig.last(2)] == ["NOSESSION", "NOSESSION"])
  }

  /// Whatever Redis answers to a call, the table lives, and its times stay times.
  @Test(arguments: [Int64.min, .min + 1, -1, 0, 1, 1 << 53, .max - 1, .max])
  func extremeNumbersInRepliesDoNotCrash(_ number: Int64) throws {
    for word in ["OK", "NONE"] {
      var rig = LockRig()
      rig.isKeeping = true
      rig.send(1, lock + " WAIT 5000")
      let (ticket, _) = try #require(rig.kept.first)
      let values =
        [RESPValue.text(word), .integer(number)]
        + (word == "OK" ? [.text("token"), .integer(number)] : []) + [.integer(number)]
      rig.table.answered(ticket, .array(values), nowMilliseconds: rig.now, random: &rig.random)
      rig.settle()
      for time in times(rig) { #expect(time ?? 0 >= 0 && time ?? 0 <= 1 << 53) }
      _ = rig.table.nextDeadlineMilliseconds
      rig.advance(6000)
      rig.send(2, lock)
      rig.send(1, "SESSION.EXTEND \(LockRig.id) token 1000")
      rig.send(1, "SESSION.UNLOCK \(LockRig.id) token")
    }
  }
}
