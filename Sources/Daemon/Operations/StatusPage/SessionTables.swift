// SPDX-License-Identifier: Apache-2.0
import Proxy
import Sessions
import Wording

/// The status page's tables of contended locks, and of refused requests and ended sessions.
struct SessionTables {
  static let locksMax = 10

  let locks: [LockView]
  let incidents: IncidentCounts

  var html: HTML {
    let waits = table(
      "Requests waiting for a lock", ["Namespace", "User", "Held by", "Held for", "Waiting"],
      locks.map(cells))
    let kinds = Self.columns.map(\.kind)
    let rows = incidents.namespaces.map { name in
      [name] + kinds.map { Format.count(Double(incidents[name, $0])) }
    }
    let totals = table("Sessions since startup", ["Namespace"] + Self.columns.map(\.title), rows)
    return "\(waits)\(totals)"
  }

  private static let columns: [(kind: SessionIncident.Kind, title: String)] = [
    (.lock, "Refused: lock"), (.conflict, "Refused: conflict"), (.newID, "Refused: new ID"),
    (.destroyed, "Logged out"), (.logout, "Logged out everywhere"), (.killed, "Revoked"),
    (.evicted, "Evicted"),
  ]

  private func cells(_ lock: LockView) -> [String] {
    let holder = lock.pid.map { pid in lock.route.map { "\($0) (pid \(pid))" } ?? "pid \(pid)" }
    let routes = lock.waitingRoutes.isEmpty ? "" : ": \(lock.waitingRoutes.joined(separator: ", "))"
    return [
      lock.namespace ?? "–", lock.user ?? "–", holder ?? "another host",
      lock.ageMilliseconds.map { duration(milliseconds: $0) } ?? "–", "\(lock.waiters)\(routes)",
    ]
  }

  /// A narrow window hides the header, and shows each cell's label instead.
  private func table(_ title: String, _ labels: [String], _ rows: [[String]]) -> HTML {
    guard !rows.isEmpty else { return "" }
    let head = labels.map { label -> HTML in "<th>\(label)</th>" }
    let body = rows.map { row -> HTML in
      let cells = zip(labels, row).map { label, text -> HTML in
        #"<td data-label="\#(label)">\#(text)</td>"#
      }
      return "<tr>\(cells)</tr>"
    }
    return """
      <section><h2>\(title)</h2><div class="card"><table class="sessions"><thead><tr>\(head)</tr>\
      </thead><tbody>\(body)</tbody></table></div></section>
      """
  }
}
