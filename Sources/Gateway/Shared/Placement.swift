// SPDX-License-Identifier: Apache-2.0
import NIOConcurrencyHelpers
import NIOCore
import Proxy

/// Counts the clients of each worker, so that a new client goes to the worker with the fewest.
///
/// All workers wait on the same listening socket, and the kernel mostly wakes the same one. Without
/// this count one thread would serve nearly all clients.
final class Placement: Sendable {
  private let counts: NIOLockedValueBox<[Int]>
  private let workers = NIOLockedValueBox<[NIOLoopBound<WorkerLoop>]>([])

  init(workerCount: Int) {
    counts = NIOLockedValueBox([Int](repeating: 0, count: workerCount))
  }

  /// Chooses the worker for a client that the worker `index` has accepted. It is the same worker,
  /// unless another one serves fewer clients.
  func chooseWorker(acceptedBy index: Int) -> Int {
    counts.withLockedValue { counts in
      var place = index
      for other in counts.indices where counts[other] < counts[place] { place = other }
      counts[place] += 1
      return place
    }
  }

  /// A client of this worker has gone.
  func clientGone(_ index: Int) { counts.withLockedValue { $0[index] -= 1 } }

  /// From here on clients can be handed over.
  func setWorkers(_ workers: [NIOLoopBound<WorkerLoop>]) {
    self.workers.withLockedValue { $0 = workers }
  }

  /// Has another worker serve a client.
  func hand(
    _ descriptor: CInt, _ entrance: Entrance, _ state: ConnectionState? = nil, to index: Int
  ) {
    let worker = workers.withLockedValue { $0[index] }
    worker.eventLoop.execute { worker.value.serve(descriptor, entrance, state) }
  }
}
