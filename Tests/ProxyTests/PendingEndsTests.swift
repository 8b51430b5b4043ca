// SPDX-License-Identifier: Apache-2.0
import Sessions
import Testing

@testable import Proxy

@Suite struct PendingEndsTests {
  @Test func aLogoutThatRevokedNothingHasNoPriority() {
    var pending = PendingRevocations()
    let marker = PendingDenial(members: [], epoch: .init(user: [1], former: [], current: [2]))
    let dropped = [marker, PendingDenial(members: [[1]])].map {
      pending.add($0, countMax: 1, at: 0)
    }
    #expect(dropped == [nil, marker])
  }

  @Test(arguments: [true, false]) func aListOfOnlyLogoutsDropsItsOldest(isLastApplied: Bool) {
    var pending = PendingRevocations()
    let logouts = (0..<3).map { (user: UInt8) in
      PendingDenial(members: [], epoch: .init(user: [user], former: [1], current: [2]))
    }
    let dropped = logouts.map {
      pending.add($0, isApplied: isLastApplied || $0 != logouts[2], countMax: 2, at: 0)
    }
    #expect(dropped == [nil, nil, logouts[0]])
  }
}
