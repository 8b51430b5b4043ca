// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Sessions

@Suite struct UnconfirmedReleaseTests {
  @Test(arguments: [false, true]) func aReleaseIsRepeatedUnlessConfirmed(isConfirmed: Bool) throws {
    var rig = LockRig()
    rig.send(1, "SESSION.LOCK \(LockRig.id) TTL 60000")
    let (token, replica) = (try #require(rig.last(1)), rig.model)
    rig.isKeeping = true
    rig.send(1, "SESSION.UNLOCK \(LockRig.id) \(token) NOWAIT")
    let call = try #require(rig.kept.first).1
    rig.answer(try #require(call.earlyTicket), call)
    rig.settle()
    #expect(rig.last(1) == "1")
    if isConfirmed {
      rig.answerKept()
    } else {
      (rig.model, rig.isKeeping) = (replica, false)
      rig.fail("UNREPLICATED by 0 replicas")
    }
    rig.advance(1000)
    #expect(rig.model.values.values.map(\.token) == [bytes("freed:\(token)")])
    #expect(rig.table.unconfirmedReleases.isEmpty)
  }
}
