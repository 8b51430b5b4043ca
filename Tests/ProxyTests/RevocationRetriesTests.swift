// SPDX-License-Identifier: Apache-2.0
import Sessions
import Testing

@testable import Proxy

@Suite struct RevocationRetriesTests {
  @Test func aLogoutThatRevokedNothingHasNoPriority() {
    var pending = RevocationRetries()
    let marker = PendingRevocation(members: [], epoch: .init(user: [1], former: [], current: [2]))
    let dropped = [marker, PendingRevocation(members: [[1]])].map {
      pending.add($0, countMax: 1, at: 0)
    }
    #expect(dropped == [nil, marker])
  }

  @Test(arguments: [true, false]) func aListOfOnlyLogoutsDropsItsOldest(isLastApplied: Bool) {
    var pending = RevocationRetries()
    let logouts = (0..<3).map { (user: UInt8) in
      PendingRevocation(members: [], epoch: .init(user: [user], former: [1], current: [2]))
    }
    let dropped = logouts.map {
      pending.add($0, isApplied: isLastApplied || $0 != logouts[2], countMax: 2, at: 0)
    }
    #expect(dropped == [nil, nil, logouts[0]])
  }

  @Test(arguments: [true, false]) func aNewMasterResetsTheBackoff(isReplaced: Bool) throws {
    var pending = RevocationRetries()
    _ = pending.add(PendingRevocation(members: [[1]]), failures: 5, countMax: 2, at: 0)
    let attempt = pending.take(at: 10_000)
    if isReplaced { pending.masterChanged(at: 10_000) }
    _ = pending.failed(try #require(attempt), isWritten: false, countMax: 2, at: 10_000)
    let isRetried = pending.take(at: 11_000) != nil
    #expect(isRetried == isReplaced)
  }
}
