// SPDX-License-Identifier: Apache-2.0
import NIOConcurrencyHelpers

/// Databases that the settings name and Redis refuses. The log has one line for the host, not one
/// for each worker.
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

  /// A worker was refused a database, or may select it again. Only changes for the whole host are
  /// told.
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
