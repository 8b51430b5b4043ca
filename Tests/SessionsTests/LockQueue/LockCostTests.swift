// SPDX-License-Identifier: Apache-2.0
import RESP
import TestSupport
import Testing

@testable import Sessions

/// What a lock costs does not grow with the locks that others hold.
struct LockCostTests {
  private static func hexadecimal(_ number: Int) -> String {
    let digits = String(number, radix: 16)
    return String(repeating: "0", count: 64 - digits.count) + digits
  }

  private static func rig(holding count: Int) -> LockRig {
    var rig = LockRig()
    for number in 0..<count { rig.send(UInt64(number + 10), "SESSION.LOCK \(hexadecimal(number))") }
    return rig
  }

  /// The CPU time of 50 cycles of lock and unlock.
  private static func cycles(_ rig: inout LockRig) throws -> Duration {
    let id = hexadecimal(1 << 40)
    return try threadCPUTime {
      for _ in 0..<50 {
        rig.answers[1] = nil
        rig.send(1, "SESSION.LOCK \(id)")
        guard case .fields(let fields)? = rig.answers[1]?.last,
          let token = fields.first?.value.text
        else { throw CommandError("no lock: \(String(describing: rig.answers[1]))") }
        rig.send(1, "SESSION.UNLOCK \(id) \(token)")
      }
    }
  }

  @Test func lockCostIsIndependentOfNumberHeld() throws {
    var (few, many) = (Self.rig(holding: 0), Self.rig(holding: 5000))
    var (fewBest, manyBest) = (Duration.seconds(60), Duration.seconds(60))
    // By turns, and the best of each: the machine does other things as well.
    for _ in 0..<40 {
      fewBest = min(fewBest, try Self.cycles(&few))
      manyBest = min(manyBest, try Self.cycles(&many))
    }
    // An index makes it about 1; a walk through the table made it a hundred.
    #expect(manyBest < fewBest * 2, "\(manyBest / fewBest) times as long")
    print("a cycle with 5000 locks held costs \(manyBest / fewBest) times one with none")
  }
}
