// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Sessions

/// The option `RENEW` of `SESSION.LOCK`.
@Suite struct LockRenewalTests {
  private let lock = "SESSION.LOCK \(LockRig.id)"

  private func isHeld(_ rig: LockRig) -> Bool {
    rig.model.values.values.contains {
      $0.expiryMilliseconds > rig.now && !$0.token.starts(with: "freed:".utf8)
    }
  }

  @Test func aLockLastsUntilTheRenewalsEnd() {
    var rig = LockRig()
    rig.send(1, lock + " TTL 3000 RENEW 60000")
    rig.advance(60_000)
    #expect(isHeld(rig))
    rig.send(2, lock)
    #expect(rig.last(2) == "LOCKBUSY")
    #expect(rig.answers[1]?.count == 1)
    rig.advance(3000)
    #expect(!isHeld(rig) && rig.table.nextDeadlineMilliseconds == nil)
  }

  @Test(arguments: [true, false])
  func renewalsEndWithTheHolder(isReleased: Bool) throws {
    var rig = LockRig()
    rig.send(1, lock + " TTL 3000 RENEW 60000")
    let token = try #require(rig.last(1))
    rig.advance(10_000)
    if isReleased {
      rig.send(1, "SESSION.UNLOCK \(LockRig.id) \(token)")
    } else {
      rig.gone(.process(1))
      rig.settled(.process(1))
    }
    #expect(!isHeld(rig) && rig.table.nextDeadlineMilliseconds == nil)
  }

  @Test(arguments: [true, false])
  func aLockEndsWithItsProcessDespiteAnOpenConnection(isRenewed: Bool) {
    var rig = LockRig()
    rig.send(1, lock + " TTL 3000 SCOPE CONNECTION" + (isRenewed ? " RENEW 60000" : ""))
    rig.gone(.process(1))
    rig.settled(.process(1))
    #expect(!isHeld(rig))
  }

  @Test(arguments: [nil, 1] as [UInt64?]) func renewalsEndWithTheConnection(process: UInt64?) {
    var rig = LockRig()
    let words = (lock + " TTL 3000 RENEW 60000").split(separator: " ").map { Array($0.utf8) }
    let client = LockClient(connection: 1, position: 0, process: process)
    rig.table.execute(words, of: client, nowMilliseconds: rig.now, random: &rig.random)
    rig.settle()
    rig.advance(10_000)
    #expect(isHeld(rig))
    rig.gone(.connection(1))
    rig.settled(.connection(1))
    #expect(isHeld(rig))
    rig.advance(3000)
    #expect(!isHeld(rig))
  }

  @Test func aFailedRenewalIsRepeated() {
    var rig = LockRig()
    rig.send(1, lock + " TTL 3000 RENEW 60000")
    rig.isKeeping = true
    rig.advance(1500)
    rig.fail("NOMASTER")
    rig.isKeeping = false
    rig.advance(20_000)
    #expect(isHeld(rig) && rig.answers[1]?.count == 1)
  }
}
