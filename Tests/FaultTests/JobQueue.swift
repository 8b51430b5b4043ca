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
    var delivered: [String] = []
    /// Deliveries that took long enough to have been released without a confirmation.
    var slowDeliveries = 0
    var errors: [String] = []
  }

  /// Just under the default of `durability.timeoutMilliseconds`.
  private static let slowDelivery = Duration.milliseconds(950)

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
        tasks.addWatchedTask { try await queue.work(on: daemon, isProducer: isProducer) }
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

  /// The acknowledged jobs that the master does not have.
  func lostJobs(on master: Node) async throws -> Set<String> {
    Set(history.withLock { $0.acknowledged }).subtracting(try await storedJobs(on: master))
  }

  /// Expects that no job is lost or stored twice, and bounds the repeated deliveries.
  ///
  /// A failover can undo only a pop that the replicas have not confirmed: the worker's current one,
  /// and those that were delivered after the durability timeout.
  func verify(on master: Node, failovers: Int, sourceLocation: SourceLocation = #_sourceLocation)
    async throws
  {
    #expect(try await lostJobs(on: master) == [], sourceLocation: sourceLocation)
    let stored = try await storedJobs(on: master)
    let storedTwice = stored.count - Set(stored).count
    #expect(storedTwice == 0, sourceLocation: sourceLocation)
    let (delivered, slow) = history.withLock { ($0.delivered, $0.slowDeliveries) }
    #expect(!delivered.isEmpty, sourceLocation: sourceLocation)
    let repeated = delivered.count - Set(delivered).count
    #expect(repeated <= (failovers == 0 ? 0 : failovers + slow), sourceLocation: sourceLocation)
  }

  private func storedJobs(on master: Node) async throws -> [String] {
    var stored: [String] = []
    for list in [pending, done] {
      let jobs = try #require(try await master.query(["LRANGE", list, "0", "-1"]).elements)
      stored += jobs.compactMap(\.text)
    }
    return stored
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
        let start = ContinuousClock.now
        let reply = try await client.command(command, timeoutMilliseconds: 60_000)
        history.withLock { history in
          if case .error(let text) = reply {
            history.errors.append(text)
          } else if isProducer {
            history.acknowledged.append(job)
          } else if let popped = reply.text {
            history.delivered.append(popped)
            if start.duration(to: .now) >= Self.slowDelivery { history.slowDeliveries += 1 }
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
