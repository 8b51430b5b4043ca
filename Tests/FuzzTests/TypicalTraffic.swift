// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit

/// Valid request sequences that independent random requests almost never add up to.
enum TypicalTraffic {
  /// Every fourth round mixes them in. No regression seed is among those, so each of these still
  /// draws the requests that found its bug.
  static func isUsed(seed: UInt64) -> Bool { seed % 4 == 0 }

  static func requests(_ random: inout SimulationRandom) -> [[[UInt8]]] {
    let id = random.pick(FuzzSessions.ids)
    let lines = random.pick([
      ["MULTI", "INCR n1", "GET k1", "EXEC"],
      ["WATCH k1", "MULTI", "SET k1 v", "EXEC"],
      ["HELLO 3", "SUBSCRIBE c", "UNSUBSCRIBE c"],
      ["SESSION.GET \(id)", "SESSION.REGENERATE \(id)"],
      ["SESSION.GET \(id) TURN /", "SESSION.SET \(id) {\"a\":1} VERSION 1 MERGE {} CHECK WAIT 20"],
      ["SESSION.LOCK \(id) WAIT 20 OPEN", "SESSION.GET \(id) TURN /page NOWAIT"],
      ["SESSION.LIST u1", "SESSION.LOGOUTALL u1"],
      ["KEYS *"],
    ])
    return lines.map { $0.split(separator: " ").map { Array($0.utf8) } }
  }
}
