// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import RESP
import Monitor
import Testing

@testable import Operations

/// What there is at `metrics.listen`.
struct PageTests {
  private static func snapshot(_ state: MasterView.State) -> Snapshot {
    var snapshot = Snapshot()
    snapshot.monitor.view = MasterView(
      generation: 1, address: NodeAddress(host: "10.0.0.1", port: 6379), runID: "r", state: state)
    return snapshot
  }

  @Test func isReadyOnlyWhileServing() {
    let serving = Self.snapshot(.serving(isProvisional: false))
    #expect(Page.ready.answer(serving).code == 200)
    for state in [
      MasterView.State.waiting(reason: "refused"), .failoverImpossible(reason: "refused"),
    ] {
      let answer = Page.ready.answer(Self.snapshot(state))
      #expect(answer.code == 503 && answer.text == "no master: refused\n")
      #expect(Page.live.answer(Self.snapshot(state)).code == 200, "a restart would not help")
    }
  }

  @Test func probesRevealOnlyWhetherTheyPass() {
    let serving = Self.snapshot(.serving(isProvisional: false))
    let waiting = Self.snapshot(.waiting(reason: "10.0.0.1:6379 refused"))
    let answers = [
      Page.readinessProbe.answer(serving), Page.readinessProbe.answer(waiting),
      Page.livenessProbe.answer(waiting), Page.livenessProbe.answerDuringShutdown,
    ]
    #expect(answers.map(\.code) == [200, 503, 200, 503])
    #expect(answers.map(\.text) == ["ok\n", "unavailable\n", "ok\n", "unavailable\n"])
  }

  @Test func theStatusAndAMetricNameTheCommit() {
    var snapshot = Self.snapshot(.serving(isProvisional: false))
    snapshot.commit = "0123abc"
    #expect(Page.json.answer(snapshot).text.contains("\"commit\": \"0123abc\""))
    #expect(snapshot.metrics.contains("holdfast_commit_info{commit=\"0123abc\"} 1"))
  }

  @Test func jsonIsTheStatus() {
    let answer = Page.json.answer(Self.snapshot(.serving(isProvisional: false)))
    #expect(answer.type == "application/json")
    #expect(answer.text.contains("\"master\": \"10.0.0.1:6379\""))
  }

  @Test(arguments: [
    (MasterView.State.serving(isProvisional: false), "Serving", "good"),
    (.serving(isProvisional: true), "Serving, failover unconfirmed", "warning"),
    (.waiting(reason: "x"), "Waiting for a master", "warning"),
    (.failoverImpossible(reason: "x"), "No master", "bad"),
  ]) func headingShowsCurrentState(state: MasterView.State, words: String, tone: String) {
    let text = Page.status.answer(Self.snapshot(state)).text
    #expect(text.contains("<h1 class=\"\(tone)\">\(words)</h1>"))
    #expect(!text.contains("<script"))
  }

  /// As `holdfast status` has it: the master is not missed yet, and nothing gets through.
  @Test func aSilentRedisIsNotGreen() {
    var snapshot = Self.snapshot(.serving(isProvisional: false))
    snapshot.nowMilliseconds = 10_000
    snapshot.counts.oldestSentMilliseconds = 8_000
    let text = Page.status.answer(snapshot).text
    #expect(text.contains("<h1 class=\"warning\">Redis is not responding</h1>"))
  }

  @Test func thePageDrawsFailovers() {
    var snapshot = Self.snapshot(.serving(isProvisional: false))
    var timeline = FailoverTimeline(
      number: 1, kind: .crash, oldAddress: NodeAddress(host: "10.0.0.2", port: 6379),
      oldGeneration: 1)
    (timeline.firstSignMilliseconds, timeline.cutOverMilliseconds) = (1_000, 2_350)
    timeline.fastFailoverMilliseconds = 1_300
    (timeline.endedMilliseconds, timeline.outcome) = (3_350, .switched)
    snapshot.failovers.record(timeline)
    let text = Page.status.answer(snapshot).text
    for part in [
      "Unplanned failover", "#1 · ", "<dd>10.0.0.2:6379</dd>", "Completed in 2.35 s",
      "<dd>0 waited, 0 retried, 0 failed</dd>",
      "<li>Failure detected <b>0</b></li><li>Fast failover requested <b>300 ms</b></li>"
        + "<li>Traffic switched <b>1.35 s</b></li><li>Finished <b>2.35 s</b></li>",
      ">1.2 s</text>", ">2.4 s</text>", "<circle cx=\"12.5%\"",
    ] {
      #expect(text.contains(part), "\(part)")
    }
    #expect(text.components(separatedBy: "<circle").count == 5)
  }

  @Test func escapesUntrustedText() {
    let text = Page.status.answer(Self.snapshot(.waiting(reason: "<script>alert(1)</script>"))).text
    #expect(text.contains("&lt;script&gt;alert(1)") && !text.contains("<script"))
  }
}

extension String {
  fileprivate func components(separatedBy separator: String) -> [Substring] {
    split(separator: separator, omittingEmptySubsequences: false)
  }
}
