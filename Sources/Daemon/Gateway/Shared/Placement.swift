// SPDX-License-Identifier: Apache-2.0
import NIOConcurrencyHelpers
import NIOCore
import Proxy

/// Counts the clients of each worker, so that a new client goes to the worker with the fewest.
///
/// All workers wait on the same listening socket, and the kernel usually wakes the same one.
/// Without these counts, one thread would serve nearly all clients.
final class Placement: Sendable {
  private let counts: NIOLockedValueBox<[Int]>
  private let workers = NIOLockedValueBox<[NIOLoopBound<WorkerLoop>]>([])

  init(workerCount: Int) {
    counts = NIOLockedValueBox([Int](repeating: 0, count: workerCount))
  }

  /// Chooses the worker for a client accepted by worker `index`. The accepting worker keeps the
  /// client unless another worker has fewer clients.
  func chooseWorker(acceptedBy index: Int) -> Int {
    counts.withLockedValue { counts in
      var place = index
      for other in counts.indices where counts[other] < counts[place] { place = other }
      counts[place] += 1
      return place
    }
  }

  func clientGone(_ index: Int) { counts.withLockedValue { $0[index] -= 1 } }

  /// Must be called before any client is handed to a worker.
  func setWorkers(_ workers: [NIOLoopBound<WorkerLoop>]) {
    self.workers.withLockedValue { $0 = workers }
  }

  /// Passes a client's connection to worker `index`.
  func hand(
    _ descriptor: CInt, _ listenerKind: ListenerKind, _ state: ConnectionState? = nil, to index: Int
  ) {
    let worker = workers.withLockedValue { $0[index] }
    worker.eventLoop.execute { worker.value.serve(descriptor, listenerKind, state) }
  }
}
