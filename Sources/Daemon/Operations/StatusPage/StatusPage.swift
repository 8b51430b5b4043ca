// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import Settings
import Wording

/// The status page: one self-contained HTML document without scripts or external resources.
struct StatusPage {
  /// The query that turns off the automatic refresh, which would interrupt a screen reader.
  static let pauseQuery = "paused"
  private static let failoversMax = 5

  private let snapshot: Snapshot
  private let health: Health
  private let isPaused: Bool

  init(_ snapshot: Snapshot, isPaused: Bool) {
    self.snapshot = snapshot
    self.isPaused = isPaused
    health = Health(snapshot)
  }

  var html: HTML {
    let refresh: HTML = isPaused ? "" : #"<meta http-equiv="refresh" content="2">"#
    return """
      <!doctype html><html lang="en"><head><meta charset="utf-8">
      <title>\(health.headline) - \(snapshot.hostName) - Holdfast</title>
      <meta name="viewport" content="width=device-width,initial-scale=1">\(refresh)
      <style>\(Self.style)</style></head><body>\(header)<main>\(banner)\(currentState)
      \(sessions)\(failovers)</main>\(footer)</body></html>

      """
  }

  private var currentState: HTML {
    let charts: [HTML] = [TrafficChart.rate(snapshot).html, TrafficChart.latency(snapshot).html]
    if let cluster = snapshot.monitor.cluster {
      let shards = ShardList(cluster, failingAt: snapshot.failingNodes)
      return """
        \(shards.problems)\(tiles)<div class="charts wide">\(charts)</div>\(shards.others)
        """
    }
    return """
      \(tiles)<div class="columns"><section class="card"><h2>Topology</h2>
      \(TopologyDiagram(snapshot, health).html)</section>
      <div class="charts">\(charts)</div></div>\(nodes)
      """
  }

  private var header: HTML {
    let source: HTML =
      if let address = snapshot.settings.redis.address {
        "Fixed address <b>\(String(describing: address))</b>"
      } else if let cluster = snapshot.monitor.cluster {
        "Cluster of <b>\(counted(cluster.owners.count, "shard"))</b>"
      } else {
        "Master name <b>\(snapshot.settings.sentinel.master)</b>"
      }
    let now = ClockTime(milliseconds: snapshot.wallMilliseconds, isUTC: true)
    let toggle: HTML =
      isPaused
      ? #"<a href="?">Resume updates</a>"# : #"<a href="?\#(Self.pauseQuery)">Pause updates</a>"#
    return """
      <header><p class="brand">Holdfast</p><p>Host <b>\(snapshot.hostName)</b></p><p>\(source)</p>
      <p class="clock">\(String(now.time.prefix(8))) UTC · \(toggle)</p></header>
      """
  }

  private var banner: HTML {
    let tone = health.tone
    let details = health.details.map { detail -> HTML in "<p>\(detail)</p>" }
    let warnings = health.warnings.map { warning -> HTML in
      #"<p class="notice warning">\#(Tone.warning.symbol) \#(warning)</p>"#
    }
    return """
      <section class="banner \(tone.rawValue)"><span aria-hidden="true">\(tone.symbol)</span>
      <h1 class="\(tone.rawValue)">\(health.headline)</h1><div>\(details)</div></section>\(warnings)
      """
  }

  private var tiles: HTML {
    let (counts, last) = (snapshot.counts, snapshot.history.intervals.last)
    let tiles: [(name: String, value: String?)] = [
      ("Completed per second", last.map { Format.count($0.completedPerSecond) }),
      ("p99 latency", last?.p99Microseconds.map { Format.time(microseconds: $0) }),
      ("Clients", String(counts.clients)), ("Clients waiting", String(counts.waiting)),
      ("Commands in flight", String(counts.inFlight)),
      ("Failed since startup", Format.count(Double(counts.failedTotal))),
    ]
    let items = tiles.map { tile -> HTML in
      let value: String = tile.value ?? "–"
      return #"<div class="card"><dt>\#(tile.name)</dt><dd>\#(value)</dd></div>"#
    }
    return #"<dl class="tiles">\#(items)</dl>"#
  }

  private var sessions: HTML {
    SessionTables(locks: snapshot.contendedLocks, incidents: snapshot.counts.incidents).html
  }

  private var failovers: HTML {
    let cards = snapshot.failovers.values(last: Self.failoversMax).map {
      FailoverCard(report: Fields($0), wallMilliseconds: snapshot.wallMilliseconds).html
    }
    let none: HTML = #"<p class="card dim">None recorded.</p>"#
    return
      "<section><h2>Recent failovers and outages</h2>\(cards.isEmpty ? [none] : cards)</section>"
  }

  private var nodes: HTML {
    let rows = (snapshot.replicaNodes + snapshot.sentinelNodes).map { node -> HTML in
      """
      <tr><td>\(node.role)</td><th scope="row">\(node.name)</th>\
      <td class="state \(node.tone.rawValue)">\(node.tone.symbol) \(node.state)</td>\
      <td class="dim">\(node.details)</td></tr>
      """
    }
    guard !rows.isEmpty else { return "" }
    return """
      <section><h2>Replicas and sentinels</h2><div class="card"><table><thead><tr><th>Role</th>\
      <th>Address</th><th>State</th><th>Details</th></tr></thead><tbody>\(rows)</tbody></table>\
      </div></section>
      """
  }

  private var footer: HTML {
    """
    <footer class="dim">holdfastd \(snapshot.version) · up \
    \(duration(milliseconds: snapshot.uptimeSeconds * 1000)) · \
    durability: \(snapshot.settings.durability.summary) · \
    <a href="/status.json">JSON</a> · <a href="/metrics">Prometheus metrics</a></footer>
    """
  }
}
