// SPDX-License-Identifier: Apache-2.0
import Glibc
import Synchronization

/// How a test uses the machine. Tests with different workloads never overlap, because a sentinel
/// that competes for the CPU marks healthy nodes as down.
package enum Workload: Sendable {
  /// Mostly waits for timers and other processes.
  case waiting
  /// Uses all the CPU time that it can get.
  case cpuBound
}

/// Limits how many tests run real processes at the same time.
package final class Slots: Sendable {
  /// Two waiting tests per core or one CPU-bound test per core, unless `HOLDFAST_LAB_SLOTS` sets
  /// another limit.
  package static let shared: Slots = {
    let cores = min(max(1, sysconf(Int32(_SC_NPROCESSORS_ONLN))), 4)
    let limit = environmentValue("HOLDFAST_LAB_SLOTS").flatMap { Int($0) } ?? 2 * cores
    return Slots(waiting: limit, cpuBound: min(limit, cores))
  }()

  @TaskLocal private static var held: Slots?

  private struct State {
    var workload = Workload.waiting
    var running = 0
    var queue: [(workload: Workload, continuation: CheckedContinuation<Void, Never>)] = []
  }
  private let state = Mutex(State())
  private let waitingLimit: Int
  private let cpuBoundLimit: Int

  package init(waiting: Int, cpuBound: Int) {
    waitingLimit = max(1, waiting)
    cpuBoundLimit = max(1, cpuBound)
  }

  /// Waits for a slot and runs `body` in it. A nested call shares its caller's slot.
  package func run<R>(_ workload: Workload, _ body: () async throws -> R) async rethrows -> R {
    if Self.held === self { return try await body() }
    await withCheckedContinuation { continuation in
      update { $0.queue.append((workload, continuation)) }
    }
    defer { update { $0.running -= 1 } }
    return try await Self.$held.withValue(self, operation: body)
  }

  /// Applies a change, then admits queued tests. The workload changes only when nothing runs.
  private func update(_ change: (inout State) -> Void) {
    let admitted = state.withLock { state in
      change(&state)
      if state.running == 0, let first = state.queue.first,
        !state.queue.contains(where: { $0.workload == state.workload })
      {
        state.workload = first.workload
      }
      let limit = state.workload == .waiting ? waitingLimit : cpuBoundLimit
      var admitted: [CheckedContinuation<Void, Never>] = []
      while state.running < limit,
        let next = state.queue.firstIndex(where: { $0.workload == state.workload })
      {
        admitted.append(state.queue.remove(at: next).continuation)
        state.running += 1
      }
      return admitted
    }
    for continuation in admitted { continuation.resume() }
  }
}
