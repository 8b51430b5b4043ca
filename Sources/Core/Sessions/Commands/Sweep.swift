// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func sweep(_ reader: inout ArgumentReader) throws(CommandError) -> any SessionWork {
    try reader.requireAllNamespaces("a sweep")
    if reader.keyword(["UPGRADE"]) != nil { return try upgrade(&reader) }
    var task: String?
    var pattern: [UInt8]?
    var rate = configuration.scanKeysPerSecond
    var seconds: Int64?
    var cursor = bytes(0)
    var database: Int64?
    while let option = try reader.option() {
      switch option {
      case "DRYRUN", "REMOVE", "REKEY":
        guard task == nil else {
          throw reader.failure("DRYRUN, REMOVE and REKEY cannot be combined")
        }
        task = option
        if option == "REKEY" { try checkKeys(isPlain: reader.keyword(["PLAIN"]) != nil, reader) }
      case "PATTERN":
        let given = try reader.value(of: option)
        guard (1...1024).contains(given.count) else {
          throw reader.failure("PATTERN must be 1 to 1024 bytes long")
        }
        pattern = given
      case "RATE": rate = try reader.rate()
      case "FOR": seconds = try reader.seconds(of: option)
      case "DB":
        database = try reader.number(of: option, in: 0...Int64(Int32.max), unit: "database number")
      case "CURSOR":
        cursor = try reader.value(of: option)
        guard (1...20).contains(cursor.count), cursor.allSatisfy({ (0x30...0x39).contains($0) })
        else { throw reader.failure("CURSOR must be a cursor returned by SESSION.SWEEP") }
      default: throw reader.unknown("DRYRUN, REMOVE, REKEY, DB, PATTERN, RATE, FOR, CURSOR")
      }
    }
    guard database == nil || pattern != nil else {
      throw reader.failure("DB requires PATTERN, because native sessions are all in one database")
    }
    if configuration.isCluster {
      guard database ?? 0 == 0 else {
        throw reader.failure("a cluster has only database 0; omit DB")
      }
      database = nil
    }
    let scan = Scan(
      pattern: pattern ?? Scan.sessions(keys), in: database, keysPerSecond: rate, from: cursor,
      limitMilliseconds: seconds.map { $0 * 1000 })
    switch task {
    case "REKEY":
      guard pattern == nil else {
        throw reader.failure(
          "REKEY applies only to native sessions and cannot be used with PATTERN")
      }
      return SessionRekey(self, scan: scan)
    case "DRYRUN": return SessionSweep(self, mode: .dryRun, scan: scan)
    case "REMOVE": return SessionSweep(self, mode: .remove, scan: scan, hasPattern: pattern != nil)
    default: return SessionSweep(self, mode: .repair, scan: scan, hasPattern: pattern != nil)
    }
  }
}

extension SessionContext {
  /// Requires `PLAIN`, so that a mistake in the settings cannot decrypt all sessions.
  private func checkKeys(isPlain: Bool, _ reader: ArgumentReader) throws(CommandError) {
    guard configuration.encryptionKeys.isWriting == isPlain else { return }
    throw reader.failure(
      isPlain
        ? "PLAIN would store data unencrypted, but encryption is on; omit PLAIN, or put plain "
          + "first in sessions.encryptionKeyFiles"
        : "encryption is off; put a key first in sessions.encryptionKeyFiles, or use REKEY PLAIN "
          + "to store data unencrypted")
  }
}

/// `SESSION.SWEEP`: finds keys without a TTL, and sets one or deletes them.
struct SessionSweep: ScanningProcedure {
  enum Mode: String {
    case dryRun = "found"
    case repair = "repaired"
    case remove = "removed"
  }

  static let examplesMax = 20

  var flow: Flow<Self>
  var scan: Scan
  private let mode: Mode
  /// Without an explicit `PATTERN`, only keys that Holdfast wrote are changed.
  private let hasPattern: Bool
  private var seen = CountedKeys()
  private var offenders = CountedKeys()
  private var scanned: Int64 = 0
  private var withoutTTL: Int64 = 0
  private var fixed: Int64 = 0
  private var examples: [RESPValue] = []

  init(_ context: SessionContext, mode: Mode, scan: Scan, hasPattern: Bool = false) {
    flow = Flow(context, canRestart: false)
    self.mode = mode
    self.hasPattern = hasPattern
    self.scan = scan
  }

  var name: String { "SESSION.SWEEP" }

  mutating func visit(_ found: [[UInt8]]) -> SessionStep {
    for key in found where seen.insert(key) { scanned += 1 }
    let database = scan.database
    let calls: [RedisCall] = found.map {
      database.isEmpty
        ? .command("PTTL", [$0]) : RedisCall(KeyScript.lifetime, [$0], [database], .read)
    }
    return send(calls) { $0.fixTTL(zip(found, $1).filter { $1 == .integer(-1) }.map(\.0)) }
  }

  private mutating func fixTTL(_ keys: [[UInt8]]) -> SessionStep {
    let new = keys.filter { offenders.insert($0) }
    withoutTTL += Int64(new.count)
    examples += new.prefix(Self.examplesMax - examples.count).map {
      .text(Self.masked($0, foundBy: scan.pattern))
    }
    let ttl: [UInt8]
    switch mode {
    case .dryRun: return continueScan()
    case .repair: ttl = bytes(context.configuration.idleSeconds * 1000)
    case .remove: ttl = []
    }
    // The script skips keys that have gained a TTL since. They still count as fixed.
    let arguments = [scan.database, ttl, flag(!hasPattern)]
    return send(keys.map { RedisCall(KeyScript.fixTTL, [$0], arguments) }) { work, replies in
      let skipped = Set(zip(keys, replies).filter { ScriptAnswer($1)?.integer(0) == 0 }.map(\.0))
      work.fixed += Int64(new.count { !skipped.contains($0) })
      return work.continueScan()
    }
  }

  mutating func finish() -> SessionStep {
    .reply(
      .fields([
        .init("scanned", .integer(scanned)), .init("without_ttl", .integer(withoutTTL)),
        .init(mode == .dryRun ? "changed" : mode.rawValue, .integer(fixed)),
        .init("examples", .array(examples)), .init("cursor", .bulk(scan.cursor)),
      ]))
  }

  /// Masks a key for display. It keeps the prefix, and four more characters if enough stay hidden.
  ///
  /// An id may contain any character but a colon, so neither the part up to the last colon nor the
  /// pattern's literal prefix belongs to an id.
  static func masked(_ key: [UInt8], foundBy pattern: [UInt8]) -> String {
    let named = pattern.prefix { !Array("*?[\\".utf8).contains($0) }
    let start = key.starts(with: named) ? named.count : 0
    let end = max(start, key.lastIndex(of: UInt8(ascii: ":")).map { $0 + 1 } ?? 0)
    let shown = key.count - end >= 16 ? end + 4 : end
    let text = key.prefix(shown).map { (0x20...0x7E).contains($0) ? $0 : UInt8(ascii: "?") }
    return String(decoding: text, as: UTF8.self) + "****"
  }
}
