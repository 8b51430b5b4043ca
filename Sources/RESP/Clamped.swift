// SPDX-License-Identifier: Apache-2.0

extension RESPValue {
  /// The largest magnitude of ``clampedInteger``: what a Lua number holds exactly.
  public static let clampedIntegerMax: Int64 = 1 << 53

  /// ``integerValue`` within ``clampedIntegerMax``: what Redis or a sentinel says is calculated
  /// with, and a liar's number must not overflow.
  public var clampedInteger: Int64? {
    integerValue.map { min(max($0, -Self.clampedIntegerMax), Self.clampedIntegerMax) }
  }
}

extension FixedWidthInteger {
  /// The sum, or the nearest value that there is.
  @inlinable public func addingClamped(_ other: Self) -> Self {
    let (sum, isTooLarge) = addingReportingOverflow(other)
    guard isTooLarge else { return sum }
    return other < 0 ? .min : .max
  }
}
