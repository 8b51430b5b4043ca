// SPDX-License-Identifier: Apache-2.0
import NIOConcurrencyHelpers

/// The configured databases that Redis refuses to select. Each refusal is logged once for the host,
/// not once per worker.
final class RefusedDatabases: Sendable {
  private struct Refusal {
    var reason: String
    var workers: Set<Int>
  }

  private let refusals = NIOLockedValueBox<[Int: Refusal]>([:])

  var refused: [(number: Int, reason: String)] {
    refusals.withLockedValue { all in
      all.sorted { $0.key < $1.key }.map { ($0.key, $0.value.reason) }
    }
  }

  /// Records that a worker was refused a database or, if `reason` is nil, can select it again. Only
  /// changes to the host-wide state are logged.
  func note(
    _ number: Int, refusal reason: String?, from worker: Int, _ tell: (GatewayNote) -> Void
  ) {
    let news = refusals.withLockedValue { all -> GatewayNote? in
      let former = all[number]
      guard let reason else {
        all[number]?.workers.remove(worker)
        guard former != nil, all[number]?.workers.isEmpty == true else { return nil }
        all[number] = nil
        return .databaseBack(number)
      }
      all[number, default: Refusal(reason: reason, workers: [])].workers.insert(worker)
      all[number]?.reason = reason
      return former?.reason == reason ? nil : .databaseRefused(number, reason: reason)
    }
    if let news { tell(news) }
  }
}
