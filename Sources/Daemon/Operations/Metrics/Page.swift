// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import RESP
import Monitor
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
  /// The status page.
  case status = "/"
  /// For Prometheus.
  case metrics = "/metrics"
  /// For load balancers: whether requests are being served.
  case ready = "/ready"
  /// For supervisors: whether the daemon responds. It stays up during a Redis outage, which a
  /// restart would not fix.
  case live = "/live"
  /// `HOLDFAST.STATUS` as JSON.
  case json = "/status.json"
  /// ``ready`` without its reason, for probes that cannot send a password.
  case readinessProbe = "/readyz"
  /// The same for ``live``.
  case livenessProbe = "/livez"

  /// Whether the page reveals nothing but its status code, and so needs no password.
  var isProbe: Bool { self == .readinessProbe || self == .livenessProbe }

  /// The answer once the workers have stopped.
  var answerDuringShutdown: WebAnswer {
    WebAnswer(503, isProbe ? "unavailable\n" : "holdfastd is shutting down\n")
  }

  /// - Parameter query: The part of the URL after `?`.
  func answer(_ snapshot: Snapshot, query: String = "") -> WebAnswer {
    switch self {
    case .status:
      let page = StatusPage(snapshot, isPaused: query == StatusPage.pauseQuery)
      return WebAnswer(200, type: "text/html", page.html.markup)
    case .metrics: return WebAnswer(200, type: "text/plain; version=0.0.4", snapshot.metrics)
    case .live: return WebAnswer(200, "live\n")
    case .readinessProbe, .livenessProbe:
      let code = (self == .readinessProbe ? Page.ready : .live).answer(snapshot).code
      return WebAnswer(code, code == 200 ? "ok\n" : "unavailable\n")
    case .json: return WebAnswer(200, type: "application/json", snapshot.status.json() + "\n")
    case .ready:
      switch snapshot.monitor.view.state {
      case .serving: return WebAnswer(200, "ready\n")
      case .waiting(let reason), .failoverImpossible(let reason):
        // Every host loses the same shard, so a load balancer would otherwise drop them all.
        let serving: Int = snapshot.monitor.cluster?.servingShardCount ?? 0
        if serving > 0, snapshot.counts.linksReady > 0 {
          return WebAnswer(200, "ready, but some shards are unavailable: \(clean(reason))\n")
        }
        return WebAnswer(503, "no master: \(clean(reason))\n")
      }
    }
  }
}
