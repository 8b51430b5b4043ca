// SPDX-License-Identifier: Apache-2.0
import NIOConcurrencyHelpers
import Proxy
import Synchronization

/// Every worker's statistics. Any worker can sum them, so clients see a single daemon.
final class HostStatistics: Sendable {
  private let byWorker: NIOLockedValueBox<[WorkerStatistics]>
  private let lastClient = Atomic<Int64>(0)
  /// One limit for all workers, so connecting to several does not allow more password guesses.
  private let guesses = NIOLockedValueBox(GuessLimit())

  init(workerCount: Int) {
    byWorker = NIOLockedValueBox(
      [WorkerStatistics](repeating: WorkerStatistics(), count: workerCount))
  }

  /// Returns the next client ID. In practice, it never reaches 2^53.
  func nextClient() -> Int64 { lastClient.add(1, ordering: .relaxed).newValue }

  func withGuessLimit(
    _ body: (inout GuessLimit) -> GuessLimit.Verdict
  ) -> GuessLimit.Verdict {
    guesses.withLockedValue { body(&$0) }
  }

  /// Stores a worker's latest statistics. Each worker calls this periodically.
  func publish(_ statistics: WorkerStatistics, of index: Int) {
    byWorker.withLockedValue { $0[index] = statistics }
  }

  var commandCount: UInt64 { byWorker.withLockedValue { $0.reduce(0) { $0 &+ $1.commands } } }

  func dedicatedCount(in budget: DedicatedBudget) -> Int {
    byWorker.withLockedValue { $0.compactMap { $0.dedicated[budget] }.max() ?? 0 }
  }

  /// Returns the sum of this worker's current statistics and those last published by the others.
  func sum(_ own: WorkerStatistics, of index: Int) -> WorkerStatistics {
    byWorker.withLockedValue { all in
      var sum = own
      for place in all.indices where place != index { sum += all[place] }
      return sum
    }
  }
}
