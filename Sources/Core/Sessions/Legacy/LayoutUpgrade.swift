// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func upgrade(_ reader: inout ArgumentReader) throws(CommandError) -> any SessionWork {
    var rate = configuration.scanKeysPerSecond
    while let option = try reader.option() {
      // No `CURSOR`: a partial scan would leave keys behind and log their users out.
      guard option == "RATE" else { throw reader.unknown("RATE") }
      rate = try reader.rate()
    }
    return LayoutUpgrade(self, keysPerSecond: rate)
  }
}

extension SessionOperation {
  /// Sessions wait for this scan, and each of its steps takes Redis only a few milliseconds.
  private static let conversionKeysPerSecond: Int64 = 50_000

  /// Makes sure that Redis has key format 2. With that format, it takes one read.
  package static func convertingKeys(_ context: SessionContext) -> SessionOperation {
    SessionOperation(.of(.sweep), LayoutUpgrade(context, keysPerSecond: conversionKeysPerSecond))
  }
}

/// Converts key format 1 to format 2, for the daemon itself or for `SESSION.SWEEP UPGRADE`.
///
/// Once the layout is `moving`, no daemon creates a key in format 1, so one scan finds them all.
/// Several conversions can run concurrently, and an interrupted one starts over.
struct LayoutUpgrade: ScanningProcedure {
  /// Replicas may need longer than one confirmation's timeout to catch up with the scan.
  private static let confirmationsMax = 20

  var flow: Flow<Self>
  var scan: Scan
  private let newScan: Scan
  private var moved: Int64 = 0

  init(_ context: SessionContext, keysPerSecond: Int64) {
    flow = Flow(context)
    newScan = Scan(
      pattern: SessionKeys.literal(context.keys.prefix) + bytes("[slu]*"),
      keysPerSecond: keysPerSecond, batchMax: 250)
    scan = newScan
  }

  var name: String { "SESSION.SWEEP" }
  var convertsKeys: Bool { true }

  mutating func begin() -> SessionStep {
    guard !keys.isCluster else { return answer }
    return send([.command("GET", [keys.layout])]) { work, replies in
      guard replies[0] == .null else { return work.convert(from: replies[0].text) }
      return work.run(work.detecting) { $0.convert(from: $1[0].text) }
    }
  }

  private var detecting: RedisCall {
    RedisCall(
      LayoutScript.detect, [keys.layout, keys.active, keys.namespaces],
      [keys.prefix, keys.namedActivePrefix], .read)
  }

  /// After a completed conversion, a key in format 1 comes from an old daemon that kept running.
  /// Later logouts have missed that session, so it must not be converted.
  private mutating func convert(from layout: String?) -> SessionStep {
    guard layout != KeyLayout.braces.rawValue else { return answer }
    return run(storing(.moving)) { work, _ in
      work.scan = work.newScan
      return work.beginScan()
    }
  }

  mutating func visit(_ found: [[UInt8]]) -> SessionStep {
    let calls: [RedisCall] = found.compactMap { key in
      keys.parts(ofLegacyKey: key).map {
        RedisCall(LayoutScript.move, [key], [keys.prefix] + $0, .background)
      }
    }
    return send(calls) { work, replies in
      for reply in replies {
        work.moved = work.moved.addingClamped(ScriptAnswer(reply)?.integer(0) ?? 0)
      }
      return work.continueScan()
    }
  }

  mutating func finish() -> SessionStep { complete(attempt: 1) }

  /// A command in flight is retried on a new master without another check, so a failover must not
  /// bring the old keys back.
  private mutating func complete(attempt: Int) -> SessionStep {
    confirm { work, isConfirmed in
      if isConfirmed { return work.run(work.storing(.braces)) { work, _ in work.answer } }
      guard attempt < Self.confirmationsMax else { return .reply(Self.unconfirmed) }
      // After a failover, the pause restarts the conversion.
      return work.pause(milliseconds: 1) { $0.complete(attempt: attempt + 1) }
    }
  }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    word == .noMaster && scan.examinedCount > 0 ? .interrupted : nil
  }

  private var answer: SessionStep { .reply(.fields([.init("moved", .integer(moved))])) }

  private static let unconfirmed = SessionReply.error(
    "\(ErrorWord.unreplicated) no replica has confirmed the renamed keys; run the command again")

  private func storing(_ layout: KeyLayout) -> RedisCall {
    RedisCall(LayoutScript.store, [keys.layout], [bytes(layout.rawValue)], .background)
  }
}
