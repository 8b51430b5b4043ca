// SPDX-License-Identifier: Apache-2.0
import RESP

extension Procedure {
  /// Passes whether the master reports evicted keys. An evicted index looks like an empty one, so a
  /// revocation that depends on an index cannot be confirmed on such a master.
  mutating func checkEviction(then next: @escaping Then<Bool>) -> SessionStep {
    send([.command("INFO", [bytes("stats")]).optional]) { work, replies in
      let lines = (replies[0].text ?? "").split(whereSeparator: \.isNewline)
      return next(&work, lines.contains { $0.hasPrefix("evicted_keys:") && $0 != "evicted_keys:0" })
    }
  }
}
