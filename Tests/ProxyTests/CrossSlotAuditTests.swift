// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Proxy

/// `commands.countCrossSlot` on a single master.
@Suite struct CrossSlotAuditTests {
  private func counts(_ commands: [String], isEnabled: Bool = true) -> [String] {
    let rig = Rig { $0.countsCrossSlot = isEnabled }
    let master = FakeMaster()
    rig.serve(master)
    let client = rig.connect()
    for command in commands { rig.send(client, command) }
    return rig.worker.statistics.crossSlot.map { use, count in
      "\(count) \(use.command) \(use.keys) \(use.remedy.rawValue)"
    }.sorted()
  }

  @Test(arguments: [
    (["MGET u:a u:b", "MGET u:c u:d"], ["2 MGET u:* none"]),
    (["RENAME s:secret s:b"], ["1 RENAME s:* cluster.renameAcrossSlots"]),
    (["SUNION secret b", "EVAL s 2 q:a q:b"], ["1 EVAL q:* hash tag", "1 SUNION * hash tag"]),
    (["MULTI", "SET c:a 1", "SET c:b 1", "EXEC"], ["1 MULTI c:* cluster.splitTransactions"]),
    (["MULTI", "MSET c:a 1 c:b 1", "EXEC"], ["1 MULTI c:* cluster.splitTransactions"]),
    (["MULTI", "RENAME c:a c:b", "EXEC"], ["1 RENAME c:* hash tag"]),
    (["WATCH w:a", "GET b", "MULTI", "SET c 1", "EXEC"], ["1 MULTI w:* hash tag"]),
    (["WATCH w:a", "WATCH w:b"], ["1 WATCH w:* hash tag"]),
    (["WATCH a", "UNWATCH", "MULTI", "SET {b}1 1", "SET {b}2 1", "EXEC", "MGET {a}1 {a}2"], []),
    (["MULTI", "SET a 1", "SET b 1", "DISCARD", "MULTI", "SET a 1", "EXEC"], []),
  ])
  func commandsAreCountedWithTheirRemedy(commands: [String], expected: [String]) {
    #expect(counts(commands) == expected)
    #expect(counts(commands, isEnabled: false) == [])
  }

  @Test func theNumberOfPrefixesIsBounded() {
    let found = counts((0..<150).map { "SUNION p\($0):{a} {b}" })
    #expect(found.count == 101 && found.contains("50 SUNION * hash tag"))
  }
}
