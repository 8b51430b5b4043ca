// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

/// Runs each seed with and without the worker's fast paths, and requires the same bytes for every
/// client.
///
/// - Parameter run: Returns the run's ``Rig/replyLog``.
package func expectSameRepliesWithoutFastPaths(
  seeds: [UInt64], sourceLocation: SourceLocation = #_sourceLocation,
  _ run: (_ seed: UInt64, _ usesFastPaths: Bool) -> [[UInt8]]?
) {
  for seed in seeds {
    let (fast, general) = (run(seed, true) ?? [], run(seed, false) ?? [])
    #expect(fast.contains { !$0.isEmpty }, "HOLDFAST_SEED=\(seed)", sourceLocation: sourceLocation)
    guard fast != general else { continue }
    let pairs = Array(zip(fast, general))
    let client = pairs.firstIndex { $0 != $1 }
    let detail = client.map { client in
      let (left, right) = pairs[client]
      let start = max(0, zip(left, right).prefix { $0 == $1 }.count - 60)
      let texts = [left, right].map { String(decoding: $0[start...].prefix(240), as: UTF8.self) }
      return "client \(client) gets \(texts[0].debugDescription) on the fast path, but "
        + "\(texts[1].debugDescription) on the general path"
    }
    Issue.record(
      "HOLDFAST_SEED=\(seed): \(detail ?? "the runs have different numbers of clients")",
      sourceLocation: sourceLocation)
  }
}
