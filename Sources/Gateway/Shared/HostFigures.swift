// SPDX-License-Identifier: Apache-2.0
import NIOConcurrencyHelpers
import Proxy
import Synchronization

/// What each worker counts. Any worker can add up the counts of all, so that clients see one
/// daemon.
final class HostFigures: Sendable {
  private let byWorker: NIOLockedValueBox<[WorkerStatistics]>
  private let lastClient = Atomic<Int64>(0)
  /// One limit for all workers: connections to several workers must not allow more guesses.
  private let guesses = NIOLockedValueBox(GuessLimit())

  init(workerCount: Int) {
    byWorker = NIOLockedValueBox(
      [WorkerStatistics](repeating: WorkerStatistics(), count: workerCount))
  }

  /// The number of a new client; below 2^53 for longer than any host lives.
  func nextClient() -> Int64 { lastClient.add(1, ordering: .relaxed).newValue }

  func withGuessLimit(
    _ body: (inout GuessLimit) -> GuessLimit.Verdict
  ) -> GuessLimit.Verdict {
    guesses.withLockedValue { body(&$0) }
  }

  /// A worker tells its figures, now and then.
  func publish(_ statistics: WorkerStatistics, of index: Int) {
    byWorker.withLockedValue { $0[index] = statistics }
  }

  /// The figures of all workers: current ones of this worker, and the last published ones of the
  /// others.
  func sum(_ own: WorkerStatistics, of index: Int) -> WorkerStatistics {
    byWorker.withLockedValue { all in
      var sum = own
      for place in all.indices where place != index { sum += all[place] }
      return sum
    }
  }
}
