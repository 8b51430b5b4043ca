// SPDX-License-Identifier: Apache-2.0
import RESP
import TestSupport
import Testing

@testable import Sessions

/// A lock ends with its request, and costs nothing to requests that did not ask for it.
struct LockEndTests {
  private let id = LockRig.id
  private let nonce = String(repeating: "c", count: 32)

  @Test func aReleaseThroughANewIDOnAnotherConnectionEndsTheWait() throws {
    var rig = LockRig()
    rig.send(1, "SESSION.LOCK \(id) TTL 30000")
    let token = try #require(rig.last(1))
    rig.send(2, "SESSION.LOCK \(id) WAIT 15000")
    rig.model.values = [:]
    rig.send(3, "SESSION.UNLOCK \(String(repeating: "cd", count: 32)) \(token)")
    #expect(rig.holds(2))
  }

  @Test(arguments: ["", " WAIT 15000"]) func theTableDoesNotOutlastTheLockInRedis(wait: String) {
    var rig = LockRig()
    rig.send(1, "SESSION.LOCK \(id) TTL 30000")
    rig.model.values = [:]
    if wait.isEmpty { rig.advance(1000) }
    rig.send(2, "SESSION.LOCK \(id)\(wait)")
    rig.advance(1000)
    #expect(rig.holds(2))
  }

  @Test func aNewViewVisitsOnlyLocksWithWork() {
    var rig = LockRig()
    for number in 0..<100 { rig.send(1, "SESSION.LOCK \(id)\(number)") }
    rig.send(2, "SESSION.LOCK \(id)7 WAIT 500")
    let waited = rig.table.entries.first { !$0.value.waiters.isEmpty }?.key.key
    rig.table.shardsChanged(
      isDown: { key in
        #expect(key == waited)
        return true
      }, nowMilliseconds: rig.now, random: &rig.random)
    #expect(rig.table.entries.values.count(where: \.isShardDown) == 1)
  }

  @Test func oneBusyClientYieldsAfterFourGrants() throws {
    var rig = LockRig()
    rig.model.isWantedElsewhere = true
    for _ in 0..<4 {
      rig.send(1, "SESSION.LOCK \(id) WAIT 5000")
      rig.send(1, "SESSION.UNLOCK \(id) \(try #require(rig.last(1)))")
    }
    #expect(rig.model.isWantedElsewhere)
    rig.send(2, "SESSION.LOCK \(id) WAIT 5000")
    #expect(!rig.holds(2) && !rig.model.isWantedElsewhere)
  }

  @Test(arguments: [false, true]) func aRetryRecoversItsOwnLock(isRestarted: Bool) {
    var rig = LockRig()
    rig.send(1, "SESSION.LOCK \(id) SCOPE CONNECTION NONCE \(nonce)")
    let (token, model) = (rig.last(1), rig.model)
    if isRestarted {
      rig = LockRig()
      rig.model = model
    }
    rig.send(2, "SESSION.LOCK \(id) WAIT 5000")
    rig.send(3, "SESSION.LOCK \(id) WAIT 5000 SCOPE CONNECTION NONCE \(nonce)")
    rig.advance(100)
    rig.gone(.connection(1))
    rig.settled(.connection(1))
    #expect(rig.last(3) == token && !rig.holds(2))
  }

  @Test(arguments: [false, true]) func aConnectionsLockEndsWithItsProcess(isDriverLock: Bool) {
    var rig = LockRig()
    let name = LockName(bytes("PHPREDIS_SESSION:a_LOCK"), database: 0)
    if isDriverLock {
      rig.table.driverTook(
        HeldLock(
          name: name, token: bytes("t"), expiryMilliseconds: .max / 2, isConnectionScope: true),
        LockClient(connection: 1, position: 0, process: 9))
    } else {
      rig.send(1, process: 9, "SESSION.LOCK \(id) SCOPE CONNECTION")
    }
    rig.gone(.process(9))
    rig.settled(.process(9))
    #expect(rig.table.entries.isEmpty && rig.table.statistics.freedByDeath == 1)
  }
}
