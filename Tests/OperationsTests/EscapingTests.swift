// SPDX-License-Identifier: Apache-2.0
import Failover
import Foundation
import Proxy
import RESP
import Monitor
import Sessions
import Settings
import TestSupport
import Testing

@testable import Operations

/// Arbitrary text in a server's error or a name never changes the structure of an HTTP response.
struct EscapingTests {
  private static let texts: [String] = {
    var random = SeededGenerator(seed: 36)
    return (0..<200).map { _ in random.arbitraryText() }
  }()

  private static func snapshot(_ text: String) -> Snapshot {
    var snapshot = Snapshot()
    snapshot.monitor.view = MasterView(
      generation: 1, address: NodeAddress(host: "10.0.0.1", port: 6379), runID: "r",
      state: .waiting(reason: text))
    snapshot.monitor.replicas = [ReplicaRecord(address: NodeAddress(host: text, port: 1))]
    snapshot.monitor.sentinels = [
      .init(
        address: NodeAddress(host: text, port: 2), id: text, isReachable: false, master: nil,
        configEpoch: nil, failure: text)
    ]
    snapshot.monitor.awaited = text
    snapshot.refusedDatabases = [(1, text)]
    var outage = FailoverTimeline(
      number: 1, kind: .outage, oldAddress: NodeAddress(host: text, port: 3), oldGeneration: 1)
    outage.evidence = text
    snapshot.failovers.record(outage)
    var lock = LockView(handle: "l")
    (lock.user, lock.pid, lock.route, lock.waitingRoutes) = (text, 7, text, [text])
    snapshot.contendedLocks = [lock]
    snapshot.hostName = text
    snapshot.settings.sentinel.master = text
    snapshot.troubles = [.init(part: text, text: text, advice: text)]
    return snapshot
  }

  @Test func theStatusPageKeepsItsMarkup() {
    func markup(_ text: String) -> [UInt8] {
      Page.status.answer(Self.snapshot(text)).text.utf8.filter("<>\"'\n\u{1B}".utf8.contains)
    }
    let expected = markup("x")
    #expect(Self.texts.filter { markup($0) != expected } == [])
  }

  @Test func metricsKeepTheirLinesAndLabels() {
    func skeleton(_ text: String) -> [UInt8] {
      var kept: [UInt8] = []
      var bytes = Self.snapshot(text).metrics.utf8.makeIterator()
      while let byte = bytes.next() {
        if byte == UInt8(ascii: "\\") { _ = bytes.next() }
        if byte == UInt8(ascii: "\"") || byte < 0x20 { kept.append(byte) }
      }
      return kept
    }
    let expected = skeleton("x")
    #expect(Self.texts.prefix(60).filter { skeleton($0) != expected } == [])
  }

  @Test func jsonDecodesToTheSameText() throws {
    for text in Self.texts {
      let json = RESPValue.array([.text(text)]).json(nil)
      let decoded = try JSONDecoder().decode([String].self, from: Data(json.utf8))
      #expect(decoded.map { Array($0.utf8) } == [Array(text.utf8)])
      try #require(json.controlCodes == [])
    }
  }

  @Test func theReadinessReasonIsOneLine() {
    let answers = Self.texts.map { Page.ready.answer(Self.snapshot($0)).text }
    #expect(answers.filter { $0.controlCodes != [0x0A] } == [])
  }
}
