// SPDX-License-Identifier: Apache-2.0

/// Parses numbers with units, such as `1.5s`, `1h30m` or `64 KiB`.
package enum Quantity {
  private static let timeUnits: [String: Int] = [
    "ms": 1, "s": 1000, "sec": 1000, "second": 1000, "seconds": 1000,
    "m": 60_000, "min": 60_000, "minute": 60_000, "minutes": 60_000,
    "h": 3_600_000, "hour": 3_600_000, "hours": 3_600_000,
    "d": 86_400_000, "day": 86_400_000, "days": 86_400_000, "w": 604_800_000,
  ]

  /// A duration in milliseconds; nil if a unit is missing or the result is not a whole number.
  package static func milliseconds(_ text: String) -> Int? { sum(text, units: timeUnits) }

  /// The sum of one or more decimal numbers, each followed by one of `units`.
  package static func sum(_ text: String, units: [String: Int]) -> Int? {
    var rest = text.dropFirst(text.hasPrefix("+") ? 1 : 0)
    var total = 0
    var previous = Int.max
    repeat {
      let number = rest.prefix { $0.isNumber || $0 == "." }
      rest = rest.dropFirst(number.count).drop { $0 == " " }
      let name = rest.prefix { $0.isLetter }
      rest = rest.dropFirst(name.count).drop { $0 == " " }
      guard let unit = units[String(name)], unit < previous, let amount = scaled(number, by: unit),
        amount <= Int.max - total
      else { return nil }
      total += amount
      previous = unit
    } while !rest.isEmpty
    return total
  }

  private static func scaled(_ number: Substring, by unit: Int) -> Int? {
    let parts = number.split(separator: ".", omittingEmptySubsequences: false)
    let decimals = parts.count == 2 ? parts[1].count : 0
    guard parts.count <= 2, decimals <= 9, let digits = Int(parts.joined()) else { return nil }
    let divisor = (0..<decimals).reduce(1) { product, _ in product * 10 }
    let (product, overflows) = digits.multipliedReportingOverflow(by: unit)
    return overflows || !product.isMultiple(of: divisor) ? nil : product / divisor
  }
}
