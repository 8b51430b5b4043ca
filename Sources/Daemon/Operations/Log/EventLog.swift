// SPDX-License-Identifier: Apache-2.0
import Platform
import Gateway
import Glibc
import RESP
import Synchronization
import Systemd
import Wording

/// Every event goes the same three ways in the same order: to the journal, into the ring that
/// `HOLDFAST.EVENTS` reads, and to the connections that watch.
package final class EventLog: Sendable {
  /// An event with its place in the order.
  struct Entry: Sendable {
    /// Rises by one with each event of this daemon's life.
    let id: Int64
    /// Since 1970.
    let timeMilliseconds: Int64
    let event: JournalEvent
  }

  static let entriesMax = 1000
  /// Visitors cause these events all day, and must not push a failover's events out of the ring.
  private static let visitorsEvents: Set<Event> = [
    .sessionsRevoked, .sessionBusy, .bindingMismatch,
  ]
  static let visitorsEntriesMax = 500

  private struct State {
    var entries: [Entry] = []
    var nextID: Int64 = 1
    var limiter = EventLimiter()
    var counts: [Event: UInt64] = [:]
    var push: (@Sendable (RESPValue) -> Void)?
  }

  /// The way to the journal.
  package let journal: Journal
  private let state = Mutex(State())

  /// An empty log.
  package init(_ journal: Journal) { self.journal = journal }

  /// From here on `push` sends events to the connections that watch.
  package func pushing(to push: @escaping @Sendable (RESPValue) -> Void) {
    state.withLock { $0.push = push }
  }

  /// Logs an event; callable from any thread. Other threads wait only while the event is queued.
  package func post(_ event: JournalEvent) {
    post(event, atUptimeMilliseconds: HostClock.uptimeMilliseconds)
  }

  func post(_ event: JournalEvent, atUptimeMilliseconds now: Int64) {
    state.withLock { state in
      state.counts[event.kind, default: 0] += 1
      guard let leftOut = state.limiter.admit(event.kind, nowMilliseconds: now) else { return }
      var event = event
      if leftOut > 0 {
        event.message += " (\(counted(leftOut, "similar event")) suppressed)"
        event.fields.append(("HOLDFAST_LEFT_OUT", "\(leftOut)"))
      }
      journal.post(event)
      guard event.priority <= .info else { return }
      let entry = Entry(
        id: state.nextID, timeMilliseconds: HostClock.wallMilliseconds, event: event)
      state.nextID += 1
      if state.entries.count == Self.entriesMax {
        let visitors = state.entries.indices.filter {
          Self.visitorsEvents.contains(state.entries[$0].event.kind)
        }
        state.entries.remove(at: visitors.count >= Self.visitorsEntriesMax ? visitors[0] : 0)
      }
      state.entries.append(entry)
      state.push?(.push([.text("holdfast.event"), entry.value]))
    }
  }

  /// The last events after this id, at most `count`.
  func entries(since id: Int64, count: Int) -> [Entry] {
    state.withLock { state in Array(state.entries.filter { $0.id > id }.suffix(count)) }
  }

  /// How often each kind has happened, also those that were left out of the log.
  var counts: [Event: UInt64] { state.withLock { $0.counts } }

  /// Events left out because there were too many of their kind.
  var leftOutCount: Int { state.withLock { $0.limiter.leftOutCount } }
}

extension EventLog.Entry {
  /// The answer of `HOLDFAST.EVENTS` and the push of `HOLDFAST.WATCH`.
  var value: RESPValue {
    .fields([
      ("id", .integer(id)), ("time-ms", .integer(timeMilliseconds)),
      ("priority", .text(event.priority.name)),
      ("event", .text(event.kind.name)),
      ("message-id", .text(event.kind.rawValue)),
      ("message", .text(event.message)),
      ("fields", .fields(event.fields.map { ($0.0, .text($0.1)) })),
    ])
  }
}
