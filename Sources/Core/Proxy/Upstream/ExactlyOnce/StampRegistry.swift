// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Issues one worker's stamps for one database of one master.
///
/// A missing counter may have been evicted, flushed or pruned. The worker therefore first registers
/// a writer: a random member that is added only once, with a lower score than all of its counters.
/// While the writer exists, none of them was removed. A node has the writer only if it has
/// replicated from this master.
struct StampRegistry {
  struct Writer {
    let id: String
    let key: StampSet
    /// The last stamp. It starts at the time in microseconds, by which old members are pruned.
    var number: Int64
    /// How many connections of each link were lost with a stamp in flight.
    fileprivate var lossCounts: [Int: Int] = [:]

    init(id: String, key: StampSet, wallMicroseconds: Int64) {
      (self.id, self.key, number) = (id, key, wallMicroseconds)
    }

    var check: [UInt8] { .command(["ZMSCORE", key.name, id]) }

    /// Also fails if Redis refuses a command that stamps need later.
    var registration: [[UInt8]] {
      let oldest = number - StampKey.lifetimeMilliseconds * 1000
      return [
        .command(["MULTI"]), .command(["ZREMRANGEBYSCORE", key.name, "-inf", "\(oldest)"]),
        key.add(id, score: number), key.refresh, check,
        .command(["EVAL_RO", "return 1", "0"]), .command(["EXEC"]),
      ]
    }
  }

  enum Task {
    case register
    case check(Writer)
  }

  private static let rotationMilliseconds = StampKey.lifetimeMilliseconds / 5
  private static let busyCheckMilliseconds: Int64 = 100
  private static let idleCheckMilliseconds: Int64 = 5000
  private static let countersMax = 512

  let database: Int
  private var current: Writer?
  /// Registered one period early, so that the replicas have it before its first stamp.
  private var next: Writer?
  private var registerAt = Int64.min
  private var checkedAt = Int64.min / 2
  private var isUsedSinceCheck = false
  /// See ``suspend(writer:)``.
  private var isSuspended = false

  init(database: Int) { self.database = database }

  var hasWriter: Bool { current != nil && !isSuspended }
  var key: StampSet? { isSuspended ? nil : current?.key }

  func dueTask(at now: Int64) -> Task? {
    if now >= registerAt { return .register }
    let interval = isUsedSinceCheck ? Self.busyCheckMilliseconds : Self.idleCheckMilliseconds
    return now - checkedAt >= interval ? current.map(Task.check) : nil
  }

  mutating func registered(_ writer: Writer, at now: Int64) {
    if hasWriter { (current, next) = (next ?? current, writer) } else { current = writer }
    (registerAt, checkedAt, isSuspended) = (now + Self.rotationMilliseconds, now, false)
  }

  mutating func refused(isTransient: Bool, at now: Int64) {
    registerAt = now + (isTransient ? 50 : 1000)
  }

  mutating func checked(at now: Int64) { (checkedAt, isUsedSinceCheck) = (now, false) }

  /// Stops issuing stamps until another writer is registered.
  mutating func discard(writer id: String) {
    if current?.id == id { self = Self(database: database) }
  }

  /// Stops issuing stamps for shared links until another writer is registered. An app's transaction
  /// keeps its stamp. Without one, a master that rejects writes would reject the transaction's
  /// scripts only inside `EXEC`, which is too late for a retry.
  mutating func suspend(writer id: String) {
    guard current?.id == id, !isSuspended else { return }
    (isSuspended, next, registerAt) = (true, nil, .min)
  }

  /// Each stamp in flight gets its own counter, because Redis can reject one envelope and execute
  /// the next.
  ///
  /// - Parameters:
  ///   - link: The link's index. Successive connections share its counters.
  ///   - earlierCount: How many of the link's stamps may be in flight.
  mutating func issue(for link: Int, isShared: Bool, after earlierCount: Int) -> Stamp? {
    if isSuspended, isShared { return nil }
    current?.number += 1
    guard let writer = current else { return nil }
    isUsedSinceCheck = true
    let suffix = ":\(link):\(writer.lossCounts[link] ?? 0):\(earlierCount % Self.countersMax)"
    return Stamp(
      key: writer.key, database: database, writer: writer.id,
      counter: writer.id + suffix, number: writer.number)
  }

  /// A later stamp on the same counter would make the lost one look present.
  mutating func retireCounter(of link: Int) { current?.lossCounts[link, default: 0] += 1 }
}
