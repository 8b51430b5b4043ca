// SPDX-License-Identifier: Apache-2.0

extension Duration {
  /// Whole milliseconds, clamped between zero and 100 years so that sums cannot overflow.
  var milliseconds: Int64 {
    let limited = max(.zero, min(self, .seconds(100 * 365 * 86_400)))
    let (seconds, attoseconds) = limited.components
    return seconds * 1000 + attoseconds / 1_000_000_000_000_000
  }

  /// Whole seconds, rounded up.
  var wholeSeconds: Int64 { (milliseconds + 999) / 1000 }
}
