// SPDX-License-Identifier: Apache-2.0

/// A line chart of a ``TrafficHistory``.
///
/// Labels use percentage coordinates and only the lines are stretched, so text keeps its size at
/// any width.
struct TrafficChart {
  struct Series {
    let name: String
    /// The CSS class, which sets both the color and the dash pattern.
    let style: String
    let value: (TrafficHistory.Interval) -> Double?
  }

  let title: String
  let series: [Series]
  let label: (Double) -> String
  let history: TrafficHistory
  let nowMilliseconds: Int64

  static func rate(_ snapshot: Snapshot) -> TrafficChart {
    TrafficChart(
      title: "Requests per second",
      series: [
        Series(name: "Completed", style: "solid") { $0.completedPerSecond },
        Series(name: "Failed", style: "failed") { $0.failedPerSecond },
      ],
      label: { Format.count($0) }, history: snapshot.history,
      nowMilliseconds: snapshot.nowMilliseconds)
  }

  static func latency(_ snapshot: Snapshot) -> TrafficChart {
    TrafficChart(
      title: "Redis latency",
      series: [
        Series(name: "Median", style: "solid") { $0.medianMicroseconds },
        Series(name: "p99", style: "dashed") { $0.p99Microseconds },
      ],
      label: { Format.time(microseconds: $0) }, history: snapshot.history,
      nowMilliseconds: snapshot.nowMilliseconds)
  }

  var html: HTML {
    let peak = series.flatMap { history.intervals.compactMap($0.value) }.max()
    let axis = Axis(covering: peak ?? 0, divisions: 2)
    let description = peak.map { "peak \(label($0))" } ?? "no data yet"
    let placeholder: HTML = #"<text x="50%" y="30%" text-anchor="middle">No data yet</text>"#
    let plot: [HTML] = pauses + series.map { line($0, axis) }
    return """
      <section class="card"><div class="heading"><h2>\(title)</h2>\(legend)</div>
      <div class="chart"><svg role="img" aria-label="\(title), last 5 minutes: \(description)">
      \(grid(axis, isLabeled: peak != nil))\(timeLabels)\(peak == nil ? [placeholder] : [])
      <svg viewBox="0 0 100 100" preserveAspectRatio="none">\(plot)</svg></svg></div></section>
      """
  }

  private var legend: HTML {
    var keys = series.map { (style: $0.style, name: $0.name) }
    if history.intervals.contains(where: \.wasPaused) {
      keys.append((style: "pause", name: "Failover or outage"))
    }
    let items = keys.map { key -> HTML in
      #"<li><span class="key \#(key.style)"></span>\#(key.name)</li>"#
    }
    return #"<ul class="legend">\#(items)</ul>"#
  }

  private func grid(_ axis: Axis, isLabeled: Bool) -> [HTML] {
    axis.ticks.map { tick -> HTML in
      let y = 100 - axis.percent(tick)
      let text: String = isLabeled ? label(tick) : ""
      return """
        <line class="grid" x2="100%" y1="\(y)%" y2="\(y)%"/>\
        <text x="-8" y="\(y)%" dy=".35em" text-anchor="end">\(text)</text>
        """
    }
  }

  private var timeLabels: [HTML] {
    let minutes = Int(TrafficHistory.spanMilliseconds / 60_000)
    return (0...minutes).map { ago -> HTML in
      let x = 100 - 100 * Double(ago) / Double(minutes)
      let text: String = ago == 0 ? "now" : "−\(ago) min"
      return #"<text x="\#(x)%" y="100%" dy="1.5em" text-anchor="middle">\#(text)</text>"#
    }
  }

  private var pauses: [HTML] {
    history.intervals.filter(\.wasPaused).map { interval -> HTML in
      let (left, right) = (x(interval.startMilliseconds), x(interval.endMilliseconds))
      return #"<rect class="pause" x="\#(left)" width="\#(right - left)" height="100"/>"#
    }
  }

  /// Leaves a gap for intervals without a value. `h0` draws an isolated value as a dot.
  private func line(_ series: Series, _ axis: Axis) -> HTML {
    var isConnected = false
    var path: [HTML] = []
    for interval in history.intervals {
      let value = series.value(interval)
      defer { isConnected = value != nil }
      guard let value else { continue }
      let point: HTML = "\(x(interval.endMilliseconds)) \(100 - axis.percent(value))"
      path.append(isConnected ? "L\(point)" : "M\(point)h0")
    }
    return #"<path class="line \#(series.style)" d="\#(path)"/>"#
  }

  private func x(_ milliseconds: Int64) -> Double {
    let age = Double(nowMilliseconds - milliseconds) / Double(TrafficHistory.spanMilliseconds)
    return min(100, max(0, 100 - 100 * age))
  }
}
