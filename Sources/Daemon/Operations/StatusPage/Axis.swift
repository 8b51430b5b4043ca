// SPDX-License-Identifier: Apache-2.0

/// A linear scale from zero, with ticks at round numbers.
struct Axis {
  private static let roundNumbers: [Double] = [1, 1.5, 2, 2.5, 3, 4, 5, 6, 8, 10]

  private let step: Double
  private let divisions: Int

  /// The shortest axis that includes `value`. Ticks are at least 1 apart.
  init(covering value: Double, divisions: Int) {
    let least = min(value, 1e19) / Double(divisions)
    var magnitude = 1.0
    while magnitude * 10 < least { magnitude *= 10 }
    step = magnitude * (Self.roundNumbers.first { $0 * magnitude >= least } ?? 10)
    self.divisions = divisions
  }

  var ticks: [Double] { (0...divisions).map { Double($0) * step } }

  /// The position of a value along the axis, from 0 to 100.
  func percent(_ value: Double) -> Double {
    min(100, max(0, 100 * value / (step * Double(divisions))))
  }
}
