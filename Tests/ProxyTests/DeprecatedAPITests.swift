// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import RESP
import Sessions
import Testing

/// Source written against release 1d1f191. Marking a test deprecated silences the warnings in it.
struct DeprecatedProxyAPITests {
  @available(*, deprecated)
  @Test func outputClosuresWithoutAResultConsumeEverything() throws {
    let rig = Rig.serving()
    let client = rig.connect()
    for key in ["a", "b"] {
      rig.push(client, "GET \(key)")
      var link: LinkID?
      var sent: [UInt8] = []
      rig.worker.takeLinkOutput { (link, sent) = ($0, sent + $1) }
      #expect(sent == Rig.bytes(["GET \(key)"]))
      let id = try #require(link)
      Array("$1\r\n\(key)\r\n".utf8).withUnsafeBytes {
        rig.worker.linkReceived(id, $0, nowMilliseconds: rig.now)
      }
      rig.worker.takeClientOutput { client.received.append(contentsOf: $1) }
      #expect(client.replies() == [key])
      #expect(rig.worker.statistics.unreadBytes == 0)
    }
  }

  @available(*, deprecated)
  @Test func hostCallbacksAreSetOnTheShard() {
    let rig = Rig.serving()
    let client = rig.connect()
    rig.worker.groupsOf = { _ in [42] }
    rig.worker.processFacts = {
      var facts = ProcessFacts()
      facts.id = 4711
      return facts
    }
    #expect(rig.worker.host.groupsOf(client.id) == [42] && rig.worker.groupsOf(client.id) == [42])
    #expect(rig.worker.host.processFacts().id == 4711 && rig.worker.processFacts().id == 4711)
  }

  @available(*, deprecated)
  @Test func aFailoverBookFeedsTheFailoversCommand() {
    var timeline = FailoverTimeline(
      number: 1, kind: .crash, oldAddress: NodeAddress(host: "127.0.0.1", port: 1), oldGeneration: 1
    )
    timeline.firstSignMilliseconds = -90_100
    timeline.endedMilliseconds = -90_000
    var figures = FailoverFigures()
    figures.resent = 2
    var book = FailoverBook()
    book.record(figures, shard: 0, failover: 1)
    book.record(timeline)
    book.record(figures, shard: 1, failover: 1)
    #expect(book.reports.map(\.figures.resent) == [4])

    let rig = Rig.serving()
    rig.worker.reports = book.reports
    #expect(rig.worker.reports == book.reports)
    #expect(rig.worker.host.reports.values() == book.reports.map(\.value))
    rig.worker.reports = []
    #expect(rig.worker.host.reports.values().isEmpty)
  }

  @available(*, deprecated)
  @Test(arguments: [0, 2]) func unconfirmedRevocationsAreRetried(replicas: Int) {
    let rig = Rig.serving(SessionCommandTests.master([.integer(1)], replicas: replicas))
    #expect(!rig.worker.isRetryingEnds)
    rig.push(rig.connect(), "SESSION.DESTROY \(SessionCommandTests.id)")
    rig.advance(500)
    #expect(rig.worker.isRetryingEnds == (replicas == 0))
  }

  @available(*, deprecated)
  @Test func trafficCanBeReset() {
    let rig = Rig.serving()
    let initial = rig.worker.traffic
    func requests() -> UInt64 { rig.worker.traffic.classes.reduce(0) { $0 + $1.count } }
    rig.send(rig.connect(), "GET a")
    #expect(requests() == 1)
    rig.worker.traffic = initial
    #expect(requests() == 0)
  }

  @available(*, deprecated)
  @Test func aSessionNoteNeedsNoCount() {
    let note = SessionNote.bindingMismatch(handle: "h", address: nil, isEnforced: true)
    #expect(Action.sessionNote(note) == .sessionNote(note, leftOut: 0))
  }

  @available(*, deprecated)
  @Test func theConfigurationKeepsItsFormerNames() {
    var configuration = ProxyConfiguration()
    configuration.denialsMax = 7
    configuration.repairs = Repairs()
    #expect(configuration.pendingRevocationsMax == 7)
    #expect(configuration.rewrites == CommandRewrites())
  }
}
