// SPDX-License-Identifier: Apache-2.0
import RESP

/// A rate-limited scan of the keyspace in small steps, so that Redis is never blocked.
///
/// A cursor is meaningless on another master, so the scan restarts after a failover.
struct Scan: Sendable {
  /// Maximum restarts, so that a scan that never completes still ends.
  static let restartsMax = 16
  /// The most lost time that the scan makes up after a delay.
  private static let catchUpMilliseconds: Int64 = 1000

  let pattern: [UInt8]
  /// The database to scan, or empty for the session database.
  let database: [UInt8]
  private let keysPerSecond: Int64
  private let batch: Int64
  /// Redis' cursor for the next batch.
  private(set) var cursor: [UInt8]
  private var isStale = false
  private var restarts = 0
  /// The time limit, or nil to scan all keys.
  private let limitMilliseconds: Int64?
  private var startedMilliseconds: Int64 = 0
  /// The reference time for the rate limit.
  private var begunMilliseconds: Int64 = 0
  /// The approximate number of keys that Redis has examined.
  private(set) var examinedCount: Int64 = 0
  /// All keys were scanned.
  private(set) var isDone = false

  /// - Parameter batchMax: Maximum keys per step. Use fewer if each key needs further calls.
  init(
    pattern: [UInt8], in database: Int64? = nil, keysPerSecond: Int64,
    from cursor: [UInt8] = bytes(0),
    limitMilliseconds: Int64? = nil, batchMax: Int64 = 1000
  ) {
    self.pattern = pattern
    self.database = database.map { bytes($0) } ?? []
    self.cursor = cursor
    self.limitMilliseconds = limitMilliseconds
    self.keysPerSecond = max(1, keysPerSecond)
    // Ten steps per second, so that slow scans are smooth too.
    batch = min(batchMax, max(1, self.keysPerSecond / 10))
  }

  /// The pattern for all native sessions, with the prefix escaped.
  static func sessions(_ keys: SessionKeys) -> [UInt8] {
    SessionKeys.literal(keys.prefix) + Array((keys.isCluster ? "session:{*" : "session:*").utf8)
  }

  mutating func start(nowMilliseconds: Int64) -> SessionStep {
    startedMilliseconds = nowMilliseconds
    return next(nowMilliseconds: nowMilliseconds)
  }

  mutating func next(nowMilliseconds: Int64) -> SessionStep {
    if examinedCount == 0 { begunMilliseconds = nowMilliseconds }
    guard database.isEmpty else {
      return .call(RedisCall(KeyScript.scan, [], [database, cursor, pattern, bytes(batch)], .read))
    }
    return .call(.scan(from: cursor, [bytes("MATCH"), pattern, bytes("COUNT"), bytes(batch)]))
  }

  /// Returns the keys in a reply, or nil if it is malformed.
  mutating func receiveBatch(_ reply: RESPValue) -> [[UInt8]]? {
    guard let parts = reply.elements, parts.count == 2, let next = parts[0].bulk,
      let elements = parts[1].elements
    else { return nil }
    examinedCount += batch
    if isStale {
      isStale = false
      cursor = bytes(0)
      examinedCount = 0
    } else {
      cursor = next
      isDone = next == bytes(0)
    }
    return elements.compactMap(\.bulk)
  }

  /// The step after a batch, or nil if the scan is finished.
  ///
  /// - Parameter isEnough: Whether the command has enough keys.
  mutating func nextStep(
    for command: String, isEnough: Bool = false, nowMilliseconds now: Int64
  ) -> SessionStep? {
    guard restarts <= Self.restartsMax else {
      return .reply(.error("ERR \(command): the master changed too many times; try again later"))
    }
    // A scan that must restart has no cursor from which the client could resume.
    let mayPause = !isStale && cursor != bytes(0)
    let isOver = limitMilliseconds.map { now - startedMilliseconds >= $0 } ?? false
    return isDone || isEnough || isOver && mayPause ? nil : pause(nowMilliseconds: now)
  }

  /// The pause that keeps the scan within its rate.
  private mutating func pause(nowMilliseconds now: Int64) -> SessionStep {
    let due = begunMilliseconds + examinedCount * 1000 / keysPerSecond
    begunMilliseconds += max(0, now - due - Self.catchUpMilliseconds)
    return .pause(milliseconds: max(0, due - now))
  }

  mutating func restart() {
    guard !isDone else { return }
    isStale = true
    restarts += 1
  }
}

/// A command that scans the keyspace.
protocol ScanningProcedure: Procedure {
  var scan: Scan { get set }
  /// The command's name, for errors.
  var name: String { get }
  var isEnough: Bool { get }
  /// Processes a batch of keys, and ends with `continueScan()`.
  mutating func visit(_ found: [[UInt8]]) -> SessionStep
  /// Called after the last batch.
  mutating func finish() -> SessionStep
}

extension ScanningProcedure {
  var isKeyspaceScan: Bool { true }
  var isEnough: Bool { false }

  mutating func begin() -> SessionStep { beginScan() }

  mutating func masterChanged() {
    scan.restart()
    flow.masterChanged()
  }

  mutating func beginScan() -> SessionStep {
    perform(scan.start(nowMilliseconds: flow.nowMilliseconds))
  }

  /// Continues with the next batch, at the scan's rate.
  mutating func continueScan() -> SessionStep {
    let step = scan.nextStep(for: name, isEnough: isEnough, nowMilliseconds: flow.nowMilliseconds)
    return step.map { perform($0) } ?? finish()
  }

  private mutating func perform(_ step: SessionStep) -> SessionStep {
    switch step {
    case .call(let call):
      send([call]) { work, replies in
        work.scan.receiveBatch(replies[0]).map { work.visit($0) } ?? .unexpected
      }
    case .pause(let milliseconds):
      pause(milliseconds: milliseconds) {
        $0.perform($0.scan.next(nowMilliseconds: $0.flow.nowMilliseconds))
      }
    case .confirm, .reply: step
    }
  }
}

/// Remembers counted keys, so that a restarted scan counts each once. Beyond the limit, a key may
/// be counted twice after a failover.
struct CountedKeys: Sendable {
  static let countMax = 1 << 17
  private var hashes: Set<Int> = []

  /// Returns false if the key is known to have been counted.
  mutating func insert(_ key: [UInt8]) -> Bool {
    let hash = key.hashValue
    guard hashes.count < Self.countMax else { return !hashes.contains(hash) }
    return hashes.insert(hash).inserted
  }
}
