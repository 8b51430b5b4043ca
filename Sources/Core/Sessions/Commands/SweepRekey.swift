// SPDX-License-Identifier: Apache-2.0
import RESP

/// `SESSION.SWEEP REKEY`: re-encrypts sessions with the current key, one at a time. Their versions
/// stay the same because their content does.
struct SessionRekey: ScanningProcedure {
  var flow: Flow<Self>
  var scan: Scan
  private var scanned: Int64 = 0
  private var rewritten: Int64 = 0
  /// Keys that are encrypted with an unknown key, damaged, or not sessions.
  private var unreadable: Int64 = 0

  init(_ context: SessionContext, scan: Scan) {
    flow = Flow(context, canRestart: false)
    self.scan = scan
  }

  var name: String { "SESSION.SWEEP" }

  mutating func visit(_ found: [[UInt8]]) -> SessionStep { read(found[...]) }

  private mutating func read(_ sessions: ArraySlice<[UInt8]>) -> SessionStep {
    guard let key = sessions.first else { return continueScan() }
    return send([.command("HMGET", [key, bytes("data"), bytes("size")]).optional]) {
      work, replies in
      work.send(work.rewriting(key, replies[0]).map { [$0] } ?? []) { work, replies in
        work.rewritten += replies.first.flatMap(ScriptAnswer.init)?.integer(0) == 1 ? 1 : 0
        return work.read(sessions.dropFirst())
      }
    }
  }

  /// Returns the call that re-encrypts the data, or nil if there is nothing to do.
  private mutating func rewriting(_ key: [UInt8], _ reply: RESPValue) -> RedisCall? {
    guard let fields = reply.elements, fields.count == 2 else {
      unreadable += 1
      return nil
    }
    scanned += 1
    guard let data = fields[0].bulk else { return nil }
    let stored = StoredData(bytes: data, expandedBytes: fields[1].text.flatMap { Int($0) })
    let encryption = context.configuration.encryptionKeys
    guard !encryption.isCurrent(stored) else { return nil }
    let opened = (try? encryption.open(stored)) ?? (encryption.isUnescaped(stored) ? stored : nil)
    guard let plain = opened, let session = keys.stored(ofSession: key) else {
      unreadable += 1
      return nil
    }
    let sealed = encryption.seal(plain, of: session).bytes
    return sealed == data ? nil : RedisCall(SessionScript.rekey, [key], [data, sealed])
  }

  mutating func finish() -> SessionStep {
    .reply(
      .fields([
        .init("scanned", .integer(scanned)), .init("rewritten", .integer(rewritten)),
        .init("unreadable", .integer(unreadable)), .init("cursor", .bulk(scan.cursor)),
      ]))
  }
}
