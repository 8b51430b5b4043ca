// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Synchronization
import Testing

/// Producers and a worker on one queue. The worker moves each job to a second list, so every
/// acknowledged job must be in one of the two.
final class JobQueue: Sendable {
  private struct History {
    var issued = 0
    var acknowledged: [String] = []
    var errors: [String] = []
  }

  private let history = Mutex(History())
  private let (pending, done): (String, String)
  private let stop = Flag()

  private init(key: String) { (pending, done) = ("\(key):pending", "\(key):done") }

  /// Runs the body under the queue's traffic.
  ///
  /// - Parameter key: The prefix of the lists' names, with a hash tag on a cluster.
  static func run(
    on daemon: Daemon, key: String = "jobs", _ body: (JobQueue) async throws -> Void
  ) async throws -> JobQueue {
    let queue = JobQueue(key: key)
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      for isProducer in [true, true, false] {
        tasks.addTask { try await queue.work(on: daemon, isProducer: isProducer) }
      }
      defer { queue.stop.set() }
      try await queue.waitForProgress()
      try await body(queue)
      try await queue.waitForProgress()
      queue.stop.set()
      try await tasks.waitForAll()
    }
    return queue
  }

  /// The errors that the clients have received.
  var errors: [String] { history.withLock { $0.errors } }

  func waitForProgress() async throws {
    let target = history.withLock { $0.acknowledged.count } + 20
    try await eventually("acknowledged jobs", every: 20) {
      self.history.withLock { $0.acknowledged.count } >= target
    }
  }

  func expectNoJobLost(on master: Node, sourceLocation: SourceLocation = #_sourceLocation)
    async throws
  {
    var stored: Set<String> = []
    for list in [pending, done] {
      stored.formUnion(
        try await master.query(["LRANGE", list, "0", "-1"]).elements?.compactMap(\.text) ?? [])
    }
    let lost = history.withLock { $0.acknowledged }.filter { !stored.contains($0) }
    #expect(
      lost.isEmpty, "\(lost.count) acknowledged jobs are lost", sourceLocation: sourceLocation)
  }

  private func work(on daemon: Daemon, isProducer: Bool) async throws {
    var client = try await daemon.connect()
    while !stop.isSet {
      let job = history.withLock { history in
        history.issued += 1
        return "\(history.issued)"
      }
      let command =
        isProducer ? ["RPUSH", pending, job] : ["LMOVE", pending, done, "LEFT", "RIGHT"]
      do {
        let reply = try await client.command(command, timeoutMilliseconds: 60_000)
        history.withLock { history in
          if case .error(let text) = reply {
            history.errors.append(text)
          } else if isProducer {
            history.acknowledged.append(job)
          }
        }
      } catch  where !isProducer && !Task.isCancelled {
        // The daemon closes a connection whose popped element may be lost.
        client = try await daemon.connect()
      }
      try await Task.sleep(for: .milliseconds(10))
    }
  }
}
