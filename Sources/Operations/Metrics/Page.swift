// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import SentinelMonitor
import Wording

/// An HTTP response.
struct WebAnswer {
  /// The status code.
  var code: Int
  var type = "text/plain"
  var text: String

  init(_ code: Int, type: String = "text/plain", _ text: String) {
    self.code = code
    self.type = type
    self.text = text
  }
}

/// The pages at `metrics.listen`, by path.
enum Page: String, CaseIterable {
  /// For people.
  case status = "/"
  /// For Prometheus.
  case metrics = "/metrics"
  /// For load balancers: whether requests are served now.
  case ready = "/ready"
  /// For supervisors: whether the daemon answers at all. An outage of Redis is no reason to
  /// restart.
  case live = "/live"
  /// For programs: `HOLDFAST.STATUS`.
  case json = "/status.json"

  func answer(_ snapshot: Snapshot) -> WebAnswer {
    switch self {
    case .status: return WebAnswer(200, type: "text/html", StatusPage(snapshot).text)
    case .metrics: return WebAnswer(200, type: "text/plain; version=0.0.4", snapshot.metrics)
    case .live: return WebAnswer(200, "live\n")
    case .json: return WebAnswer(200, type: "application/json", snapshot.status.json() + "\n")
    case .ready:
      switch snapshot.monitor.view.state {
      case .serving: return WebAnswer(200, "ready\n")
      case .waiting(let reason), .hopeless(let reason):
        return WebAnswer(503, "no master: \(clean(reason))\n")
      }
    }
  }
}
