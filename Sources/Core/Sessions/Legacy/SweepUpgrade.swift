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

/// `SESSION.SWEEP UPGRADE`: converts to key format 2 once no daemon needs format 1.
///
/// After its first step, no key is created in format 1 and keys are converted on use, so one scan
/// finds the rest. An interruption leaves the layout `moving`, in which everything works.
struct LayoutUpgrade: ScanningProcedure {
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

  /// After a completed upgrade, a key in format 1 comes from an old daemon that kept running. Later
  /// logouts have missed that session, so it must not be converted.
  mutating func begin() -> SessionStep {
    send([.command("GET", movable: [keys.layout])]) { work, replies in
      guard replies[0].text != KeyLayout.braces.rawValue else { return work.answer }
      return work.send([work.setting(.moving)]) { work, _ in
        work.scan = work.newScan
        return work.beginScan()
      }
    }
  }

  private var answer: SessionStep { .reply(.fields([.init("moved", .integer(moved))])) }

  mutating func visit(_ found: [[UInt8]]) -> SessionStep {
    let calls = found.compactMap { keys.braced($0) }.map {
      RedisCall(LayoutScript.move, [$0], [keys.prefix], .background)
    }
    return send(calls) { work, replies in
      work.moved += Int64(replies.count { ScriptAnswer($0)?.integer(0) == 1 })
      return work.continueScan()
    }
  }

  /// No host looks for format 1 afterwards, so a failover must not bring those keys back.
  mutating func finish() -> SessionStep {
    confirm { work, isConfirmed in
      guard isConfirmed else { return .reply(Self.unconfirmed) }
      return work.send([work.setting(.braces)]) { work, _ in work.answer }
    }
  }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    word == .noMaster && scan.examinedCount > 0 ? .interrupted : nil
  }

  private static let unconfirmed = SessionReply.error(
    "\(ErrorWord.unreplicated) no replica has confirmed the moved keys; sessions still work; "
      + "run the command again"
  )

  private func setting(_ layout: KeyLayout) -> RedisCall {
    let words = [keys.layout, bytes(layout.rawValue), bytes("PX")]
    return .command("SET", words + [bytes(SessionKeys.lifetimeMillisecondsMax)], .write)
  }
}
