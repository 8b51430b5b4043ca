// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// A read with a very large reply keeps Redis from everybody: it is not repeated without a pause.
@Suite struct LargeReadTests {
  private static let large = String(repeating: "x", count: LargeReads.replyBytesMin)

  private let master = FakeMaster()

  private var readCount: Int { master.store.executed.count { $0 == "GET big" } }

  /// A rig that has seen one large reply. The reply is too large for a client, which spares copies.
  private func rig(_ change: (inout ProxyConfiguration) -> Void = { _ in }) -> Rig {
    master.store.values[0] = ["big": Self.large]
    let rig = Rig.serving(master) {
      $0.outputBytesPerClientMax = 1 << 20
      change(&$0)
    }
    rig.push(rig.connect(), "GET big")
    deliverInPieces(rig)
    return rig
  }

  /// As a socket gives a large reply.
  private func deliverInPieces(_ rig: Rig) {
    rig.endIteration()
    for (id, connection) in rig.sortedConnections {
      connection.run()
      if !connection.outbox.isEmpty { rig.deliver(id, connection, limit: 100_000) }
    }
    rig.pump()
  }

  private func tick(_ rig: Rig, after milliseconds: Int64) {
    rig.now += milliseconds
    rig.worker.tick(nowMilliseconds: rig.now)
    deliverInPieces(rig)
  }

  @Test func repeatedLargeReadIsThrottledWithoutDelayingOthers() {
    let rig = rig()
    let readers = [rig.connect(), rig.connect()]
    for reader in readers { #expect(rig.send(reader, "GET big", "GET a") == []) }
    #expect(rig.send(rig.connect(), "GET a", "SELECT 1", "GET big") == ["nil", "+OK", "nil"])
    let before = readCount
    tick(rig, after: 450)
    #expect(readCount == before)
    tick(rig, after: 100)
    #expect(readCount == before + 1)
    tick(rig, after: 550)
    #expect(readCount == before + 2)
    for reader in readers { #expect(reader.replies().map { $0.prefix(7) } == ["-TOOBIG", "nil"]) }
    #expect(
      rig.workerNotes.contains(.clientSlowed(limit: "limits.largeReadBytesPerSecond", pid: 0)))
    rig.expectNothingHeld()
  }

  @Test func throttledReadFailsAtDeadline() {
    let rig = rig { $0.waitMilliseconds = 200 }
    let reader = rig.connect()
    rig.send(reader, "GET big", "GET a")
    rig.advance(220)
    #expect(reader.replies() == ["-" + ErrorReply.largeRead, "nil"])
    #expect(readCount == 1)
    rig.expectNothingHeld()
  }

  /// Drivers of Node and Java send all that an app asks over one connection.
  @Test func pipelinedLargeReadsShareOneDeadline() {
    let rig = rig { $0.waitMilliseconds = 1_000 }
    let reader = rig.connect()
    rig.push(reader, Rig.bytes(Array(repeating: "GET big", count: 20) + ["GET a"]))
    for _ in 0..<2 { tick(rig, after: 550) }
    let words = reader.replies().map { $0.prefix(7) }
    #expect(words == ["-TOOBIG", "-TOOBIG"] + Array(repeating: "-OVERLO", count: 18) + ["nil"])
    #expect(rig.send(reader, "GET big") == [], "its next read may wait again")
  }

  @Test func identicalReadsWaitWhileOneIsInFlight() {
    let rig = rig()
    master.isHoldingReplies = true
    for _ in 0..<3 { rig.send(rig.connect(), "GET big") }
    rig.advance(1_800)
    #expect(readCount == 2)
  }

  @Test func throttledTimeDoesNotCountTowardMasterWait() {
    let rig = rig { $0.waitMilliseconds = 1_000 }
    let reader = rig.connect()
    rig.send(reader, "GET big")
    rig.advance(400)
    rig.announce(.waiting(reason: "it is gone"))
    rig.advance(900)
    #expect(reader.replies() == [])
    rig.advance(200)
    #expect(reader.replies().map { $0.prefix(9) } == ["-NOMASTER"])
  }

  @Test func shutdownFailsThrottledReads() {
    let rig = rig()
    let reader = rig.connect()
    rig.send(reader, "GET big")
    rig.worker.drain(nowMilliseconds: rig.now)
    rig.advance(300)
    #expect(reader.replies() == ["-" + ErrorReply.largeRead])
  }

  /// The reply is given up after its first part, long before its size is known.
  @Test func aReplyOfManyPartsCountsWhole() {
    let rig = Rig.serving(master) { $0.outputBytesPerClientMax = 1 << 20 }
    let part = Array("$\(1 << 20)\r\n".utf8) + [UInt8](repeating: 120, count: 1 << 20) + [13, 10]
    master.fault = { command, _ in
      command.hasPrefix("LRANGE") ? .bytes(Array("*20\r\n".utf8), isLast: false) : nil
    }
    let reader = rig.connect()
    rig.send(reader, "LRANGE big 0 -1")
    for _ in 0..<20 {
      rig.shared(master)?.outbox = part
      rig.pump()
    }
    #expect(rig.send(reader, "LRANGE big 0 -1").map { $0.prefix(7) } == ["-TOOBIG"])
    #expect(rig.worker.context.waiting.count(.throttle) == 1)
  }

  @Test func throttlingEndsOnceReplyShrinks() {
    let rig = rig()
    let reader = rig.connect()
    #expect(rig.send(reader, "SET big small", "GET big") == ["+OK"])
    rig.advance(520)
    #expect(rig.send(reader, "GET big", "GET big") == ["small", "small", "small"])
    #expect(rig.worker.context.budget.largeReads.isEmpty)
  }

  @Test func zeroRateDisablesThrottling() {
    let rig = rig { $0.largeReadBytesPerSecond = 0 }
    rig.send(rig.connect(), "GET big")
    #expect(readCount == 2)
  }

  @Test func trackedReadsAreBoundedAndExpire() {
    var reads = LargeReads()
    for key in UInt8(0)..<17 {
      reads.note([key], database: 0, replyBytes: 1 << 40, bytesPerSecond: 1, at: 0)
    }
    func admit(_ key: UInt8, at now: Int64) -> Bool {
      [key].withUnsafeBytes {
        reads.admit($0, database: 0, as: .init(client: .nobody, position: 0), at: now) { _ in true }
      }
    }
    #expect(admit(0, at: 0) && !admit(1, at: 4_999) && admit(1, at: 5_000))
    #expect(admit(99, at: 65_000) && reads.isEmpty)
  }
}
