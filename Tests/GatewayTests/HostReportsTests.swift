// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import Proxy
import RESP
import TestSupport
import Testing

@testable import Gateway

@Suite struct HostReportsTests {
  private func outage(_ number: UInt64, endedAt end: Int64?) -> FailoverTimeline {
    var timeline = FailoverTimeline(
      number: number, kind: .outage, oldAddress: NodeAddress(host: "a", port: 1), oldGeneration: 1)
    timeline.firstSignMilliseconds = 1_000
    timeline.endedMilliseconds = end
    timeline.outcome = end == nil ? .underway : .returned
    return timeline
  }

  @Test func reportsSurviveRestart() async throws {
    let folder = try TestDirectory()
    let began = Int64(time(nil)) * 1000
    func life(_ body: (HostReports) async -> Void) async throws {
      let reports = HostReports(try StateDirectory(folder.path))
      await body(reports)
      await reports.flush()
    }
    try await life { reports in
      reports.record(outage(1, endedAt: 2_000), nowMilliseconds: 2_000)
      reports.record(outage(2, endedAt: nil), nowMilliseconds: 2_000)
    }
    try await life { reports in
      let first = reports.read()
      #expect(first.hasNews, "shards are told of them, though nothing has happened")
      let values = first.reports.values()
      #expect(values.map { $0.dictionary?["number"]?.integerValue } == [2, 1])
      let told = values.last?.dictionary?["time-ms"]?.integerValue ?? 0
      let wall = began - 1_000...Int64(time(nil) + 1) * 1000
      #expect(wall.contains(told), "the first sign, by the time of day")
      reports.record(outage(1, endedAt: 3_000), nowMilliseconds: 3_000)
      #expect(reports.read().reports.values().count == 3)
    }
    // Whatever somebody wrote there, the daemon starts.
    for text in [
      "", "holdfast-failovers 1\n", "holdfast-failovers 1\n*2\r\n:1", "nonsense",
      "holdfast-failovers 1\n*1\r\n%1\r\n$8\r\nended-ms\r\n:9223372036854775807\r\n",
    ] {
      try StateFile(path: folder.path + "/failovers").replace(with: [Array(text.utf8)])
      try await life { #expect($0.read().reports.values().isEmpty) }
    }
  }
}
