// SPDX-License-Identifier: Apache-2.0
import RESP
import Synchronization
import Testing

@testable import Operations
@testable import Systemd

struct EventLogTests {
  private static func log() -> EventLog {
    EventLog(Journal(minimumPriority: .debug, capacity: 10_000) { _ in })
  }

  @Test func eventsAreNumberedWithoutAGap() {
    let log = Self.log()
    // No more of a kind than are told.
    let kinds = Event.allCases
    for place in 0..<EventLog.entriesMax + 500 {
      log.post(JournalEvent(kinds[place % kinds.count], "\(place)", priority: .info))
    }
    let entries = log.entries(since: 0, count: .max)
    #expect(entries.count == EventLog.entriesMax)
    #expect(entries.map(\.id) == Array(501...Int64(EventLog.entriesMax + 500)))
    #expect(log.entries(since: 1400, count: 3).map(\.id) == [1498, 1499, 1500])
    #expect(log.entries(since: 1500, count: 3).isEmpty)
  }

  @Test func visitorsEventsDoNotPushOutAFailover() {
    let log = Self.log()
    log.post(JournalEvent(.masterSwitched, "x"))
    for second in 0..<Int64(3 * EventLog.entriesMax) {
      log.post(JournalEvent(.sessionsRevoked, "y"), atUptimeMilliseconds: second * 1000)
    }
    let entries = log.entries(since: 0, count: .max)
    #expect(entries.count == EventLog.entriesMax && entries.first?.event.kind == .masterSwitched)
  }

  @Test func countsRateLimitedEvents() {
    let log = Self.log()
    for _ in 0..<1000 { log.post(JournalEvent(.clientRefused, "x")) }
    #expect(log.leftOutCount > 0 && log.counts == [.clientRefused: 1000])
    var snapshot = Snapshot()
    snapshot.eventCounts = log.counts
    #expect(snapshot.metrics.contains("\nholdfast_events_total{event=\"client-refused\"} 1000\n"))
  }

  @Test func doesNotKeepDebugEvents() {
    let log = Self.log()
    log.post(JournalEvent(.started, "x", priority: .debug))
    #expect(log.entries(since: 0, count: 10).isEmpty)
  }

  @Test func pushesEventsToWatchers() throws {
    let log = Self.log()
    let pushed = Mutex<[RESPValue]>([])
    log.pushing { value in pushed.withLock { $0.append(value) } }
    log.post(JournalEvent(.masterSwitched, "m", fields: [("HOLDFAST_MASTER", "a:1")]))
    let parts = try #require(pushed.withLock { $0.first }?.elements)
    #expect(parts.first?.text == "holdfast.event")
    let event = try #require(parts.last?.dictionary)
    #expect(event["event"]?.text == "master-switched" && event["priority"]?.text == "notice")
    #expect(event["message-id"]?.text == Event.masterSwitched.rawValue)
    #expect(event["fields"]?.dictionary?["HOLDFAST_MASTER"]?.text == "a:1")
  }
}
