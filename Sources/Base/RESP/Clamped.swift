// SPDX-License-Identifier: Apache-2.0

extension RESPValue {
  /// The largest magnitude of ``clampedInteger``, up to which a Lua number is exact.
  public static let clampedIntegerMax: Int64 = 1 << 53

  /// ``integerValue``, clamped to ±``clampedIntegerMax`` so that arithmetic on a bogus number from
  /// Redis or a sentinel cannot overflow.
  public var clampedInteger: Int64? {
    integerValue.map { min(max($0, -Self.clampedIntegerMax), Self.clampedIntegerMax) }
  }
}

extension FixedWidthInteger {
  /// Returns the sum, saturating instead of overflowing.
  @inlinable public func addingClamped(_ other: Self) -> Self {
    let (sum, isTooLarge) = addingReportingOverflow(other)
    guard isTooLarge else { return sum }
    return other < 0 ? .min : .max
  }
}
