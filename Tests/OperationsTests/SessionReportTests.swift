// SPDX-License-Identifier: Apache-2.0
import Proxy
import Systemd
import Testing

@testable import Operations
@testable import Sessions

/// Sessions in the journal, the metrics and the status page.
struct SessionReportTests {
  private func incident(_ kind: SessionIncident.Kind, user: String = "ann") throws
    -> SessionIncident
  {
    var incident = SessionIncident(kind, in: try #require(Namespace("shop".utf8)))
    (incident.user, incident.count) = (Array(user.utf8), 2)
    return incident
  }

  @Test func anEventSaysWhoseSessionsEndedAndWhy() throws {
    let event = JournalEvent(.incident(try incident(.logout, user: "a\nb"), pid: 7), leftOut: 0)
    let text = #"revoked 2 sessions of user "a\nb" in namespace shop: pid 7 logged the user out"#
    #expect(event.kind == .sessionsRevoked && event.message.hasPrefix(text))
    var others = try incident(.logout)
    others.sparesOne = true
    #expect(JournalEvent(.incident(others, pid: 7), leftOut: 0).message.hasSuffix("devices out"))
  }

  @Test func anEventNamesTheRefusedRouteAndTheHolder() throws {
    var busy = try incident(.lock)
    (busy.route, busy.cause) = ("POST /pay", "the lock is held; GET /export took it 9 ms ago")
    let event = JournalEvent(.incident(busy, pid: 7), leftOut: 0)
    #expect(
      event.message
        == #"refused a request to POST /pay of user "ann" in namespace shop: \#(busy.cause)"#)
  }

  @Test func metricsAndThePageCountByNamespace() throws {
    var snapshot = Snapshot()
    #expect(!StatusPage(snapshot, isPaused: false).html.markup.contains("Sessions since"))
    for kind in [SessionIncident.Kind.conflict, .evicted] {
      snapshot.counts.incidents.add(try incident(kind))
    }
    for line in [
      #"busy_total{namespace="shop",reason="conflict"} 2"#,
      #"busy_total{namespace="shop",reason="lock"} 0"#,
      #"ended_total{namespace="shop",reason="evicted"} 2"#,
    ] {
      #expect(snapshot.metrics.contains("\nholdfast_sessions_\(line)\n"))
    }
    let page = StatusPage(snapshot, isPaused: false).html.markup
    #expect(page.contains(#"<td data-label="Evicted">2</td>"#))
  }
}
