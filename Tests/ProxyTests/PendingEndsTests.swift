// SPDX-License-Identifier: Apache-2.0
import Sessions
import Testing

@testable import Proxy

@Suite struct PendingEndsTests {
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
