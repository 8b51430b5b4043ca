// SPDX-License-Identifier: Apache-2.0
import NIOConcurrencyHelpers

/// A fault that each worker observes separately and that is logged once for the host.
final class HostCondition: Sendable {
  private struct State {
    var workers: Set<Int> = []
    var logged: Set<String> = []
  }

  /// Limits the log lines of a fault whose reason keeps changing.
  private static let reasonsMax = 8
  private let state = NIOLockedValueBox(State())

  var isActive: Bool { state.withLockedValue { !$0.workers.isEmpty } }

  /// Returns whether the reason is new and should be logged.
  func begin(_ reason: String, in worker: Int) -> Bool {
    state.withLockedValue { state in
      state.workers.insert(worker)
      return state.logged.count < Self.reasonsMax && state.logged.insert(reason).inserted
    }
  }

  /// Returns whether this was the last affected worker.
  func end(in worker: Int) -> Bool {
    state.withLockedValue { state in
      guard state.workers.remove(worker) != nil, state.workers.isEmpty else { return false }
      state.logged = []
      return true
    }
  }
}
