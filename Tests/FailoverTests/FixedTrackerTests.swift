// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

@Suite struct FixedTrackerTests {
  static let node = NodeAddress(host: "redis", port: 6379)

  /// Each event with the state and generation after it.
  @Test func stateAndGenerationFollowProbeResults() {
    func identity(_ role: String, _ id: String) -> TrackerEvent {
      .nodeProbed(Self.node, NodeIdentity(role: role, runID: id))
    }
    let down = TrackerEvent.nodeFailed(Self.node, .unreachable("refused"))
    let steps: [(event: TrackerEvent, isServing: Bool, generation: UInt64)] = [
      (.tick, false, 0),
      (down, false, 0),
      (identity("slave", "r1"), false, 0),
      (identity("master", "r1"), true, 1),
      (identity("master", "r1"), true, 1),
      (.nodeFailed(Self.node, .busy("BUSY")), true, 1),
      (.nodeFailed(Self.node, .timedOut), false, 1),
      (.nodeFailed(Self.node, .busy("BUSY")), false, 1),
      (identity("master", "r1"), true, 1),
      (identity("master", "r2"), true, 2),
      (identity("slave", "r2"), false, 2),
      (down, false, 2),
      (identity("master", "r3"), true, 3),
      (
        .nodeProbed(NodeAddress(host: "x", port: 1), NodeIdentity(role: "slave", runID: "y")), true,
        3
      ),
      (.announced(sentinel: Self.node, name: "+odown", payload: ""), true, 3),
    ]
    var tracker = FixedTracker(address: Self.node)
    var now: Int64 = 0
    for (index, step) in steps.enumerated() {
      now += 1000
      _ = tracker.handle(step.event, nowMilliseconds: now)
      #expect(tracker.view.isServing == step.isServing, "step \(index)")
      #expect(tracker.view.generation == step.generation, "step \(index)")
    }
  }

  @Test func outagesAndRestartsHaveRecords() throws {
    var tracker = FixedTracker(address: Self.node)
    var records: [FailoverTimeline] = []
    var now: Int64 = 0
    func take(_ event: TrackerEvent) {
      now += 1000
      for case .timeline(let record) in tracker.handle(event, nowMilliseconds: now) {
        records.append(record)
      }
    }
    func up(_ id: String) -> TrackerEvent {
      .nodeProbed(Self.node, NodeIdentity(role: "master", runID: id))
    }
    take(.nodeFailed(Self.node, .refused))
    take(up("r1"))
    #expect(records.isEmpty, "nothing was lost that was never there")
    take(.nodeFailed(Self.node, .refused))
    take(.nodeFailed(Self.node, .timedOut))
    #expect(tracker.view.failoverNumber == 1)
    take(up("r1"))
    #expect(records.map(\.kind) == [.outage, .outage])
    #expect(records.last?.outcome == .returned)
    #expect(records.last?.startMilliseconds == 3000 && records.last?.endedMilliseconds == 5000)
    take(up("r2"))
    #expect(records.last?.kind == .restart && records.last?.number == 2)
    #expect(records.last?.history == .restarted && records.last?.newGeneration == 2)
  }

  @Test func recordsOutagePresentAtStartup() throws {
    var tracker = FixedTracker(address: Self.node)
    var records: [FailoverTimeline] = []
    func take(_ event: TrackerEvent, at now: Int64) {
      for case .timeline(let record) in tracker.handle(event, nowMilliseconds: now) {
        records.append(record)
      }
    }
    take(.tick, at: 100)
    take(.nodeFailed(Self.node, .refused), at: 1_900)
    #expect(records.isEmpty, "a daemon may start a moment before its Redis")
    take(.nodeFailed(Self.node, .refused), at: 2_200)
    #expect(records.last?.startMilliseconds == 100 && records.last?.outcome == .underway)
    take(.nodeProbed(Self.node, NodeIdentity(role: "master", runID: "r")), at: 5_000)
    #expect(records.last?.kind == .outage && records.last?.outcome == .returned)
    #expect(records.last?.endedMilliseconds == 5_000)
  }

  @Test func linkReportsTriggerOneImmediateProbe() {
    var tracker = FixedTracker(address: Self.node)
    _ = tracker.handle(.tick, nowMilliseconds: 0)
    let up = TrackerEvent.nodeProbed(Self.node, NodeIdentity(role: "master", runID: "r"))
    _ = tracker.handle(up, nowMilliseconds: 1)
    let report = TrackerEvent.linkReported(LinkReport(generation: 1, event: .closed))
    #expect(tracker.handle(report, nowMilliseconds: 100).contains(.probe(Self.node)))
    #expect(!tracker.handle(report, nowMilliseconds: 130).contains(.probe(Self.node)))
    let old = TrackerEvent.linkReported(LinkReport(generation: 0, event: .closed))
    _ = tracker.handle(up, nowMilliseconds: 200)
    _ = tracker.handle(up, nowMilliseconds: 300)
    #expect(!tracker.handle(old, nowMilliseconds: 310).contains(.probe(Self.node)))
  }

  /// A server that closes in the middle of a handshake fails now in one way, now in another.
  @Test func alternatingFailuresAreLoggedOncePerOutage() {
    var tracker = FixedTracker(address: Self.node)
    let failures = [ProbeFailure.tls("the handshake failed"), .unreachable("reset")]
    var now: Int64 = 0
    func notes(_ event: TrackerEvent) -> Int {
      now += 200
      return tracker.handle(event, nowMilliseconds: now).reduce(0) {
        if case .note = $1 { $0 + 1 } else { $0 }
      }
    }
    for outage in 1...2 {
      let told = (0..<20).map { notes(.nodeFailed(Self.node, failures[$0 % 2])) }
      #expect(told.reduce(0, +) == 2, "outage \(outage)")
      #expect(notes(.nodeFailed(Self.node, .authentication("WRONGPASS"))) == 1)
      _ = notes(.nodeProbed(Self.node, NodeIdentity(role: "master", runID: "r")))
    }
  }
}
