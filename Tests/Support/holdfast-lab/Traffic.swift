// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import Synchronization

/// Simulates a website's session traffic, with one thread and one connection per client.
///
/// The clients never retry, so every failure is counted.
final class Traffic: Sendable {
  /// An acknowledged write, which is verified at the end.
  struct Write: Sendable {
    /// A Redis key, or the ID of a native session.
    let key: String
    let value: String
    let isSession: Bool
    /// When the write was acknowledged, in milliseconds since the start.
    let acknowledged: Double

    var read: [String] { [isSession ? "SESSION.GET" : "GET", key] }

    /// Whether a reply to ``read`` has the written value.
    func matches(_ reply: RESPValue) -> Bool { (reply.elements?.first ?? reply).text == value }
  }

  struct Totals: Sendable {
    var requests = 0
    var errors: [String] = []
    var errorCount = 0
    var wrongReads = 0
    /// How many increments of ``Traffic/counterKey`` were acknowledged.
    var increments = 0
    var longestWait = 0.0
    var writes: [Write] = []
  }

  static let workers = 8
  /// On a cluster, this key is on the first shard, whose master the demo kills.
  static let counterKey = "page-views:{b}"
  private static let intervalMilliseconds = 10.0
  private static let readBackMax = 200

  private let endpoint: Endpoint
  private let start = ContinuousClock.now
  private let totals = Mutex(Totals())
  private let stopping = Atomic(false)
  private let running = Atomic(0)

  /// Starts the client threads.
  init(to endpoint: Endpoint) throws {
    self.endpoint = endpoint
    for worker in 0..<Self.workers {
      running.add(1, ordering: .sequentiallyConsistent)
      try LabThread.start { [self] in
        work(as: worker)
        running.subtract(1, ordering: .sequentiallyConsistent)
      }
    }
  }

  /// Milliseconds since the start.
  var now: Double { (ContinuousClock.now - start).inMilliseconds }

  var snapshot: Totals { totals.withLock { $0 } }

  var acknowledgedWrites: Int { totals.withLock { $0.writes.count } }

  /// Stops the clients after their current page view, and returns the final totals.
  func stop() async throws -> Totals {
    stopping.store(true, ordering: .sequentiallyConsistent)
    try await eventually("end of the workers", within: 60_000) {
      self.running.load(ordering: .sequentiallyConsistent) == 0
    }
    return snapshot
  }

  /// Tells the clients to stop, without waiting for them.
  func stopSoon() { stopping.store(true, ordering: .sequentiallyConsistent) }

  /// Waits until every 100 ms interval has had an acknowledged write for `duration` milliseconds.
  func waitUntilSteady(forMilliseconds duration: Int) async throws {
    var steady = 0
    var last = acknowledgedWrites
    let deadline = now + 60_000
    while steady < duration / 100 {
      try await Task.sleep(for: .milliseconds(100))
      let count = acknowledgedWrites
      steady = count > last ? steady + 1 : 0
      last = count
      guard now < deadline else { throw LabError.timeout("traffic did not resume within 60 s") }
    }
  }

  private var isStopping: Bool { stopping.load(ordering: .relaxed) }

  private func work(as worker: Int) {
    var client: BlockingClient?
    var mine: [Write] = []
    var round = 0
    var due = now
    while !isStopping {
      do {
        let connected = try client ?? BlockingClient(endpoint)
        client = connected
        round += 1
        try visit(round, of: worker, on: connected, &mine)
      } catch {
        client = nil
        note(error: "\(error)")
        usleep(50_000)
      }
      due = max(due + Self.intervalMilliseconds, now - Self.intervalMilliseconds)
      if due > now { usleep(UInt32((due - now) * 1000)) }
    }
  }

  /// Simulates a page view: counts it, caches the page and reads an earlier write. Every fourth
  /// view also creates a native session.
  private func visit(
    _ round: Int, of worker: Int, on client: BlockingClient, _ mine: inout [Write]
  ) throws {
    if case .integer = try ask(client, ["INCR", Self.counterKey]) {
      totals.withLock { $0.increments += 1 }
    }
    let key = "page:\(worker):\(round)"
    let value = "\(worker).\(round)." + String(repeating: "x", count: 280)
    if try ask(client, ["SETEX", key, "3600", value]) == .simple("OK") {
      keep(key, value, isSession: false, &mine)
    }
    if let earlier = mine.suffix(Self.readBackMax).randomElement() {
      let read = try ask(client, earlier.read)
      if case .error = read {
      } else if !earlier.matches(read) {
        totals.withLock { $0.wrongReads += 1 }
      }
    }
    guard round.isMultiple(of: 4) else { return }
    let created = try ask(client, ["SESSION.CREATE", value, "USER", "user-\(worker)-\(round)"])
    if let id = created.elements?.first?.text { keep(id, value, isSession: true, &mine) }
  }

  private func keep(_ key: String, _ value: String, isSession: Bool, _ mine: inout [Write]) {
    let write = Write(key: key, value: value, isSession: isSession, acknowledged: now)
    mine.append(write)
    if mine.count > 2 * Self.readBackMax { mine.removeFirst(Self.readBackMax) }
    totals.withLock { $0.writes.append(write) }
  }

  private func ask(_ client: BlockingClient, _ arguments: [String]) throws -> RESPValue {
    let before = now
    defer {
      let waited = now - before
      totals.withLock { totals in
        totals.requests += 1
        totals.longestWait = max(totals.longestWait, waited)
      }
    }
    let reply = try client.command(arguments)
    if case .error(let text) = reply { note(error: "\(arguments[0]): \(text)") }
    return reply
  }

  private func note(error: String) {
    totals.withLock { totals in
      totals.errorCount += 1
      if totals.errors.count < 5, !totals.errors.contains(error) { totals.errors.append(error) }
    }
  }
}
