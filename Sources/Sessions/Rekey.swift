// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  /// Asks for a session's data, for ``rewriting(_:_:)``.
  func readingStored(_ key: [UInt8]) -> SessionStep {
    let words = [bytes("HMGET"), key, bytes("data"), bytes("size")]
    return .call(RedisCall(.command(words), replay: .read, isWrite: false))
  }

  /// Puts the data in Redis that the present key would have written; nil: they are that already.
  func rewriting(
    _ key: [UInt8], _ answer: RESPValue
  ) throws(StoredData.Damage) -> SessionStep? {
    guard let fields = answer.elements, fields.count == 2, case .bulk(let data) = fields[0] else {
      return nil
    }
    let stored = StoredData(bytes: data, expandedBytes: fields[1].text.flatMap { Int($0) })
    guard !configuration.encryptionKeys.isCurrent(stored) else { return nil }
    let plain = try configuration.encryptionKeys.open(stored)
    let session = Array(key.dropFirst(keys.session([]).count))
    return .call(
      SessionScript.rekey, keys: [key],
      [prefix, data, configuration.encryptionKeys.seal(plain, of: session).bytes])
  }
}

/// `SESSION.SWEEP REKEY`: data that the present key has not written are written anew, one session
/// after another. Their version stays: those who read them find the same.
struct SessionRekey: SessionWork {
  var isWalk: Bool { true }

  private enum Phase {
    case scanning
    case reading
    case writing
  }

  private let context: SessionContext
  private var scan: Scan
  private var phase = Phase.scanning
  /// Sessions that are still to be looked at, the next one last.
  private var batch: [[UInt8]] = []
  private var scanned: Int64 = 0
  private var rewritten: Int64 = 0
  /// Written by a key that nobody named, or damaged.
  private var unreadable: Int64 = 0

  init(_ context: SessionContext, scan: Scan) {
    self.context = context
    self.scan = scan
  }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep {
    scan.start(nowMilliseconds: nowMilliseconds)
  }

  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    switch phase {
    case .scanning:
      guard let found = scan.receiveBatch(answer) else { return .unexpected }
      batch = found
    case .reading:
      guard let key = batch.popLast(), answer.elements?.count == 2 else { return .unexpected }
      scanned += 1
      do throws(StoredData.Damage) {
        if let step = try context.rewriting(key, answer) {
          phase = .writing
          return step
        }
      } catch {
        unreadable += 1
      }
    case .writing:
      rewritten += ScriptAnswer(answer)?.integer(0) ?? 0
    }
    return readNext(nowMilliseconds)
  }

  private mutating func readNext(_ nowMilliseconds: Int64) -> SessionStep {
    guard let key = batch.last else { return goOn(nowMilliseconds) }
    phase = .reading
    return context.readingStored(key)
  }

  /// Whatever is no session by this name: others are looked at all the same.
  mutating func failed(_ word: ErrorWord?) -> SessionStep? {
    guard phase == .reading else { return nil }
    unreadable += 1
    _ = batch.popLast()
    phase = .scanning
    return .pause(milliseconds: 0)
  }

  mutating func resumed(nowMilliseconds: Int64) -> SessionStep {
    guard batch.isEmpty, !scan.isDone else { return readNext(nowMilliseconds) }
    return scan.next(nowMilliseconds: nowMilliseconds)
  }

  mutating func masterChanged() { scan.restart() }

  private mutating func goOn(_ nowMilliseconds: Int64) -> SessionStep {
    phase = .scanning
    if let step = scan.goOn(for: "SESSION.SWEEP", nowMilliseconds: nowMilliseconds) { return step }
    return .reply(
      .fields([
        .init("scanned", .integer(scanned)), .init("rewritten", .integer(rewritten)),
        .init("unreadable", .integer(unreadable)), .init("cursor", .bulk(scan.cursor)),
      ]))
  }
}
