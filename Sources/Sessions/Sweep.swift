// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func sweep(_ reader: inout ArgumentReader) throws(Refusal) -> any SessionWork {
    var task: String?
    var pattern: [UInt8]?
    var rate = configuration.scanKeysPerSecond
    var seconds: Int64?
    var cursor = bytes(0)
    var database: Int64?
    while let option = try reader.option() {
      switch option {
      case "DRYRUN", "REMOVE", "REKEY":
        guard task == nil else { throw reader.failure("give one of DRYRUN, REMOVE and REKEY") }
        task = option
        if option == "REKEY" { try checkKeys(isPlain: reader.keyword(["PLAIN"]) != nil, reader) }
      case "PATTERN":
        let given = try reader.value(of: option)
        guard (1...1024).contains(given.count) else {
          throw reader.failure("PATTERN has 1 to 1024 bytes")
        }
        pattern = given
      case "RATE": rate = try reader.number(of: option, in: 1...1_000_000, unit: "keys a second")
      case "FOR": seconds = try reader.seconds(of: option)
      case "DB":
        database = try reader.number(of: option, in: 0...Int64(Int32.max), unit: "a database")
      case "CURSOR":
        cursor = try reader.value(of: option)
        guard (1...20).contains(cursor.count), cursor.allSatisfy({ (0x30...0x39).contains($0) })
        else { throw reader.failure("CURSOR takes what the command answered") }
      default: throw reader.unknown("DRYRUN, REMOVE, REKEY, DB, PATTERN, RATE, FOR, CURSOR")
      }
    }
    guard database == nil || pattern != nil else {
      throw reader.failure("DB needs PATTERN: Holdfast's own sessions are in one database")
    }
    let scan = Scan(
      pattern: pattern ?? Scan.sessions(keys), in: database, keysPerSecond: rate, from: cursor,
      limitMilliseconds: seconds.map { $0 * 1000 })
    switch task {
    case "REKEY":
      guard pattern == nil else {
        throw reader.failure("REKEY is about sessions, and takes no PATTERN")
      }
      return SessionRekey(self, scan: scan)
    case "DRYRUN": return SessionSweep(self, mode: .dryRun, scan: scan)
    case "REMOVE": return SessionSweep(self, mode: .remove, scan: scan)
    default: return SessionSweep(self, mode: .repair, scan: scan)
    }
  }
}

extension SessionContext {
  /// What is encrypted must not lie open in Redis because of a word too much in the settings.
  private func checkKeys(isPlain: Bool, _ reader: ArgumentReader) throws(Refusal) {
    guard configuration.encryptionKeys.isWriting == isPlain else { return }
    throw reader.failure(
      isPlain
        ? "PLAIN writes data unencrypted, and a key of sessions.encryptionKeyFiles writes now"
        : "no key of sessions.encryptionKeyFiles writes now; REKEY PLAIN writes data unencrypted")
  }
}

/// `SESSION.SWEEP`: each batch of keys is asked for its TTLs, and those without are mended.
struct SessionSweep: SessionWork {
  var isWalk: Bool { true }
  enum Mode: String {
    case dryRun = "found"
    case repair = "repaired"
    case remove = "removed"
  }

  private enum Phase { case scanning, asking, mending }

  static let examplesMax = 20

  private let context: SessionContext
  private let mode: Mode
  private var scan: Scan
  private var phase = Phase.scanning
  private var batch: [[UInt8]] = []
  private var seen = CountedKeys()
  private var offenders = CountedKeys()
  private var scanned: Int64 = 0
  private var lasting: Int64 = 0
  private var mended: Int64 = 0
  private var mendingNew: Int64 = 0
  private var examples: [RESPValue] = []

  init(_ context: SessionContext, mode: Mode, scan: Scan) {
    self.context = context
    self.mode = mode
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
      for key in found where seen.insert(key) { scanned += 1 }
      guard !batch.isEmpty else { return goOn(nowMilliseconds) }
      phase = .asking
      return .call(StatisticsScript.lasting, keys: batch, [scan.database], isWrite: false)
    case .asking:
      guard let places = ScriptAnswer(answer)?.integers else {
        return .unexpected
      }
      return mend(
        places.compactMap { batch.indices.contains(Int($0) - 1) ? batch[Int($0) - 1] : nil },
        nowMilliseconds)
    case .mending:
      mended += mendingNew
      return goOn(nowMilliseconds)
    }
  }

  mutating func resumed(nowMilliseconds: Int64) -> SessionStep {
    scan.next(nowMilliseconds: nowMilliseconds)
  }

  mutating func masterChanged() { scan.restart() }

  private mutating func mend(_ keys: [[UInt8]], _ nowMilliseconds: Int64) -> SessionStep {
    mendingNew = 0
    for key in keys where offenders.insert(key) {
      lasting += 1
      mendingNew += 1
      if examples.count < Self.examplesMax {
        examples.append(.text(Self.masked(key, foundBy: scan.pattern)))
      }
    }
    let ttl: [UInt8]
    switch mode {
    case .dryRun: return goOn(nowMilliseconds)
    case .repair: ttl = bytes(context.configuration.idleSeconds * 1000)
    case .remove: ttl = []
    }
    guard !keys.isEmpty else { return goOn(nowMilliseconds) }
    phase = .mending
    // To those alone that still have none: what it counts is what was found.
    return .call(StatisticsScript.mend, keys: keys, [scan.database, ttl])
  }

  private mutating func goOn(_ nowMilliseconds: Int64) -> SessionStep {
    phase = .scanning
    batch = []
    if let step = scan.goOn(for: "SESSION.SWEEP", nowMilliseconds: nowMilliseconds) { return step }
    return .reply(
      .fields([
        .init("scanned", .integer(scanned)), .init("without_ttl", .integer(lasting)),
        .init(mode == .dryRun ? "changed" : mode.rawValue, .integer(mended)),
        .init("examples", .array(examples)), .init("cursor", .bulk(scan.cursor)),
      ]))
  }

  /// A key as an operator may see it: what names the kind of key, and four letters of the rest if
  /// that leaves enough hidden.
  ///
  /// Ids may have any sign but a colon: what is before the last one, or what the pattern itself
  /// begins with, is no part of an id.
  static func masked(_ key: [UInt8], foundBy pattern: [UInt8]) -> String {
    let named = pattern.prefix { !Array("*?[\\".utf8).contains($0) }
    let start = key.starts(with: named) ? named.count : 0
    let end = max(start, key.lastIndex(of: UInt8(ascii: ":")).map { $0 + 1 } ?? 0)
    let shown = key.count - end >= 16 ? end + 4 : end
    let text = key.prefix(shown).map { (0x20...0x7E).contains($0) ? $0 : UInt8(ascii: "?") }
    return String(decoding: text, as: UTF8.self) + "****"
  }
}
