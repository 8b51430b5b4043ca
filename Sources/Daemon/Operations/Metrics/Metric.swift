// SPDX-License-Identifier: Apache-2.0
import Wording

/// A metric family in the Prometheus text format, version 0.0.4.
struct Metric: Sendable {
  /// The Prometheus metric type.
  enum Kind: String {
    case counter, gauge, histogram
  }

  /// One time series and its current value.
  struct Sample: Sendable {
    /// Appended to the metric's name, such as a histogram's `_bucket`.
    var suffix = ""
    var labels: [(name: String, value: String)] = []
    /// The formatted value.
    let text: String

    init(_ value: some Numeric, suffix: String = "", _ labels: (String, String)...) {
      self.suffix = suffix
      self.labels = labels
      text = "\(value)"
    }

    /// The samples of a histogram for one label. `cumulative` has the number of values up to each
    /// bound.
    static func histogram(
      _ label: (String, String), _ bounds: [Double], _ cumulative: [UInt64], count: UInt64,
      sum: Double
    ) -> [Sample] {
      zip(bounds, cumulative).map { Sample($1, suffix: "_bucket", label, ("le", "\($0)")) } + [
        Sample(count, suffix: "_bucket", label, ("le", "+Inf")),
        Sample(sum, suffix: "_sum", label), Sample(count, suffix: "_count", label),
      ]
    }
  }

  let name: String
  let kind: Kind
  /// The `# HELP` text, which is also the metric's entry in the manual.
  let help: String
  /// Returns nil if the value is unknown, which omits the metric.
  let samples: @Sendable (Snapshot) -> [Sample]?

  static func gauge(
    _ name: String, _ help: String, _ value: @escaping @Sendable (Snapshot) -> Int
  ) -> Metric {
    Metric(name: name, kind: .gauge, help: help) { [Sample(value($0))] }
  }

  static func counter(
    _ name: String, _ help: String, _ value: @escaping @Sendable (Snapshot) -> UInt64
  ) -> Metric {
    Metric(name: name, kind: .counter, help: help) { [Sample(value($0))] }
  }

  /// A counter of seconds, from milliseconds.
  static func seconds(
    _ name: String, _ help: String, _ milliseconds: @escaping @Sendable (Snapshot) -> Int64
  ) -> Metric {
    Metric(name: name, kind: .counter, help: help) { [Sample(Double(milliseconds($0)) / 1e3)] }
  }

  /// The exposition lines, or an empty string if the value is unknown.
  func text(_ snapshot: Snapshot) -> String {
    guard let samples = samples(snapshot) else { return "" }
    return "# HELP \(name) \(help)\n# TYPE \(name) \(kind.rawValue)\n"
      + samples.map { "\(name)\($0.suffix)\(Self.text($0.labels)) \($0.text)\n" }.joined()
  }

  private static func text(_ labels: [(name: String, value: String)]) -> String {
    // Prometheus treats an empty label as a missing one.
    let labels = labels.filter { !$0.value.isEmpty }
    guard !labels.isEmpty else { return "" }
    return "{\(labels.map { "\($0.name)=\"\(escaped($0.value))\"" }.joined(separator: ","))}"
  }

  private static func escaped(_ text: String) -> String {
    escape(text, ["\\": "\\\\", "\"": "\\\"", "\n": "\\n"])
  }
}
