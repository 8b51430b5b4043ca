// SPDX-License-Identifier: Apache-2.0
import RESP

/// A walk over all keys in small steps at a limited rate, so that Redis is never blocked.
///
/// A cursor means nothing on another master: after a change of it the walk begins again.
struct Scan: Sendable {
  /// After so many beginnings it is given up: a walk that never gets round must end.
  static let restartsMax = 16
  /// What a hold-up has cost is made up for by so much, and no more.
  private static let catchUpMilliseconds: Int64 = 1000

  let pattern: [UInt8]
  /// Another database than that of sessions, or empty.
  let database: [UInt8]
  private let keysPerSecond: Int64
  private let batch: Int64
  /// Where it goes on, as Redis has it.
  private(set) var cursor: [UInt8]
  private var isStale = false
  private var restarts = 0
  /// It ends after this; nil: once it was everywhere.
  private let limitMilliseconds: Int64?
  private var startedMilliseconds: Int64 = 0
  /// The rate is kept from here on.
  private var begunMilliseconds: Int64 = 0
  /// Keys that Redis looked at, roughly.
  private(set) var lookedAt: Int64 = 0
  /// It has been everywhere.
  private(set) var isDone = false

  /// - Parameter batchMax: Keys of one step: fewer, where each is looked into.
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
    // Ten steps a second, so that slow walks are smooth as well.
    batch = min(batchMax, max(1, self.keysPerSecond / 10))
  }

  /// All native sessions under a prefix, whatever letters it has.
  static func sessions(_ keys: SessionKeys) -> [UInt8] {
    SessionKeys.literal(keys.prefix) + Array("session:*".utf8)
  }

  mutating func start(nowMilliseconds: Int64) -> SessionStep {
    startedMilliseconds = nowMilliseconds
    return next(nowMilliseconds: nowMilliseconds)
  }

  mutating func next(nowMilliseconds: Int64) -> SessionStep {
    if lookedAt == 0 { begunMilliseconds = nowMilliseconds }
    guard database.isEmpty else {
      return .call(RedisCall(KeyScript.scan, [], [database, cursor, pattern, bytes(batch)], .read))
    }
    return .call(.command("SCAN", [cursor, bytes("MATCH"), pattern, bytes("COUNT"), bytes(batch)]))
  }

  /// The keys of a reply; nil for what is none.
  mutating func receiveBatch(_ reply: RESPValue) -> [[UInt8]]? {
    guard let parts = reply.elements, parts.count == 2, let next = parts[0].bulk,
      let elements = parts[1].elements
    else { return nil }
    lookedAt += batch
    if isStale {
      isStale = false
      cursor = bytes(0)
      lookedAt = 0
    } else {
      cursor = next
      isDone = next == bytes(0)
    }
    return elements.compactMap(\.bulk)
  }

  /// The step after a batch; nil: the command has what it is to answer.
  ///
  /// - Parameter isEnough: Whether it needs no more keys.
  mutating func goOn(
    for command: String, isEnough: Bool = false, nowMilliseconds now: Int64
  ) -> SessionStep? {
    guard restarts <= Self.restartsMax else {
      return .reply(.error("ERR \(command): the master changed too many times; try again later"))
    }
    // Where it has to begin again there is nowhere to go on later.
    let mayPause = !isStale && cursor != bytes(0)
    let isOver = limitMilliseconds.map { now - startedMilliseconds >= $0 } ?? false
    return isDone || isEnough || isOver && mayPause ? nil : pause(nowMilliseconds: now)
  }

  /// How long to wait, so that the rate is kept.
  private mutating func pause(nowMilliseconds now: Int64) -> SessionStep {
    let due = begunMilliseconds + lookedAt * 1000 / keysPerSecond
    begunMilliseconds += max(0, now - due - Self.catchUpMilliseconds)
    return .pause(milliseconds: max(0, due - now))
  }

  mutating func restart() {
    guard !isDone else { return }
    isStale = true
    restarts += 1
  }
}

/// A command that goes through all keys.
protocol ScanningProcedure: Procedure {
  var scan: Scan { get set }
  /// The command, for its errors.
  var name: String { get }
  /// Whether it needs no more keys.
  var isEnough: Bool { get }
  /// Deals with a batch of keys, and ends with `scanOn()`.
  mutating func visit(_ found: [[UInt8]]) -> SessionStep
  /// There are no more keys.
  mutating func finish() -> SessionStep
}

extension ScanningProcedure {
  var isWalk: Bool { true }
  var isEnough: Bool { false }

  mutating func begin() -> SessionStep { beginScan() }

  mutating func masterChanged() {
    scan.restart()
    flow.masterChanged()
  }

  mutating func beginScan() -> SessionStep {
    carryOut(scan.start(nowMilliseconds: flow.nowMilliseconds))
  }

  /// Goes on to the next batch, at the scan's rate.
  mutating func scanOn() -> SessionStep {
    let step = scan.goOn(for: name, isEnough: isEnough, nowMilliseconds: flow.nowMilliseconds)
    return step.map { carryOut($0) } ?? finish()
  }

  private mutating func carryOut(_ step: SessionStep) -> SessionStep {
    switch step {
    case .call(let call):
      send([call]) { work, replies in
        work.scan.receiveBatch(replies[0]).map { work.visit($0) } ?? .unexpected
      }
    case .pause(let milliseconds):
      pause(milliseconds: milliseconds) {
        $0.carryOut($0.scan.next(nowMilliseconds: $0.flow.nowMilliseconds))
      }
    case .confirm, .reply: step
    }
  }
}

/// Which keys were counted, so that a walk that begins again counts each key once. Memory is
/// bounded: beyond the limit a key may be counted twice after a change of the master.
struct CountedKeys: Sendable {
  static let countMax = 1 << 17
  private var hashes: Set<Int> = []

  /// Whether the key was not counted yet, as far as is known.
  mutating func insert(_ key: [UInt8]) -> Bool {
    let hash = key.hashValue
    guard hashes.count < Self.countMax else { return !hashes.contains(hash) }
    return hashes.insert(hash).inserted
  }
}
