// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func upgrade(_ reader: inout ArgumentReader) throws(Refusal) -> any SessionWork {
    var rate = configuration.scanKeysPerSecond
    while let option = try reader.option() {
      // A walk that began in the middle would leave keys behind, and their users logged out.
      guard option == "RATE" else { throw reader.unknown("RATE") }
      rate = try reader.rate()
    }
    return LayoutUpgrade(self, keysPerSecond: rate)
  }
}

/// `SESSION.SWEEP UPGRADE`: no daemon is left that needs the former spelling (``KeyLayout``).
///
/// From its first step on no such key is made any more, and each is moved when it is used. So one
/// walk finds all that are left. Cut short, it leaves the layout `moving`, in which all works.
struct LayoutUpgrade: ScanningProcedure {
  var flow: Flow<Self>
  var scan: Scan
  /// The walk as it begins.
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

  /// Once it is over, a key without braces is from an earlier daemon that ran on too long.
  /// No logout since has reached its session, which therefore must not come back.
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
      RedisCall(LayoutScript.move, [$0], [keys.prefix], .aside)
    }
    return send(calls) { work, replies in
      work.moved += Int64(replies.count { ScriptAnswer($0)?.integer(0) == 1 })
      return work.scanOn()
    }
  }

  /// No host looks for the former spelling afterwards, so a failover must not bring it back.
  mutating func finish() -> SessionStep {
    confirm { work, isConfirmed in
      guard isConfirmed else { return .reply(Self.unconfirmed) }
      return work.send([work.setting(.braces)]) { work, _ in work.answer }
    }
  }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    word == .noMaster && scan.lookedAt > 0 ? .interrupted : nil
  }

  private static let unconfirmed = SessionReply.error(
    "\(ErrorWord.unreplicated) no replica has confirmed the moved keys; sessions still work; "
      + "run the command again"
  )

  private func setting(_ layout: KeyLayout) -> RedisCall {
    let words = [keys.layout, bytes(layout.rawValue), bytes("PX")]
    return .command("SET", words + [bytes(SessionKeys.lastingMilliseconds)], .write)
  }
}
