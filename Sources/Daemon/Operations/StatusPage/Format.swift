// SPDX-License-Identifier: Apache-2.0

/// Short forms of numbers and names, for places with little room.
enum Format {
  /// Rounds to at most two decimal places, and drops trailing zeros.
  static func decimal(_ value: Double) -> String {
    let rounded = (value * 100).rounded() / 100
    return Int64(exactly: rounded).map { String($0) } ?? String(rounded)
  }

  /// `0.4`, `950`, `12.5k`, `1.2M`.
  static func count(_ value: Double) -> String {
    if value >= 999_500 { return threeDigits(value / 1e6) + "M" }
    return value >= 999.5 ? threeDigits(value / 1e3) + "k" : threeDigits(value)
  }

  /// `250 µs`, `1.35 ms`, `12 s`.
  static func time(microseconds value: Double) -> String {
    if value == 0 { return "0" }
    if value >= 999_500 { return threeDigits(value / 1e6) + " s" }
    return value >= 999.5 ? threeDigits(value / 1e3) + " ms" : threeDigits(value) + " µs"
  }

  /// Replaces the middle of a long name with an ellipsis, which keeps the start and the port.
  static func shortened(_ text: String, to length: Int) -> String {
    guard text.count > length else { return text }
    let tail = min(6, length / 2)
    return "\(text.prefix(length - tail - 1))…\(text.suffix(tail))"
  }

  private static func threeDigits(_ value: Double) -> String {
    let scale: Double = value >= 100 ? 1 : value >= 10 ? 10 : 100
    return decimal((value * scale).rounded() / scale)
  }
}
