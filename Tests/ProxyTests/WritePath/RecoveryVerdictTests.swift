// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Proxy

@Suite struct RecoveryVerdictTests {
  private static let reply = WriteAttempt.Reply(bytes: [1], content: .acknowledgement)
  private static let verdicts: [Character: RecoveryVerdict] = [
    "R": .resend, "A": .awaitLookup, "K": .keep(reply), "U": .uncertain(.mayHaveRun),
    "S": .uncertain(.superseded),
  ]

  /// A row's groups are: no reply, a reply, and both again for a command that publishes. A group's
  /// letters are: not repeatable, repeatable, and both again for a superseded command.
  @Test func everyCombinationHasItsVerdict() {
    let table: [(Stamp.Finding?, String)] = [
      (nil, "AAAA AAAA AAAA AAAA"),
      (.absent, "RRSS RRSS URUS URUS"),
      (.present, "URUS KKKK URUS KKKK"),
      (.unknown, "URUS URUS URUS URUS"),
    ]
    for (finding, row) in table {
      for (bits, letter) in row.filter(\.isLetter).enumerated() {
        var evidence = RecoveryEvidence(
          finding: finding, reply: bits & 4 != 0 ? Self.reply : nil, publishes: bits & 8 != 0)
        func verdict() -> RecoveryVerdict {
          evidence.recoveryVerdict(isRepeatable: bits & 1 != 0, isSuperseded: bits & 2 != 0)
        }
        #expect(verdict() == Self.verdicts[letter], "\(row), letter \(bits)")
        evidence.isSuspectedOfHang = true
        #expect(verdict() == .uncertain(.suspectedOfHang))
      }
    }
  }
}
