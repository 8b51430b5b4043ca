// SPDX-License-Identifier: Apache-2.0

/// A length of time. `Duration` would put 128-bit arithmetic on the data path.
struct Milliseconds: Comparable, ExpressibleByIntegerLiteral {
  let count: Int64

  init(_ count: Int64) { self.count = count }
  init(integerLiteral count: Int64) { self.count = count }

  static func < (left: Self, right: Self) -> Bool { left.count < right.count }
  static func += (left: inout Self, right: Self) { left = Self(left.count + right.count) }
}

/// A reading of the worker's monotonic clock.
struct Instant: Comparable {
  let milliseconds: Int64

  init(_ milliseconds: Int64) { self.milliseconds = milliseconds }

  static func < (left: Self, right: Self) -> Bool { left.milliseconds < right.milliseconds }
  static func + (start: Self, length: Milliseconds) -> Self {
    Self(start.milliseconds + length.count)
  }
  static func - (end: Self, start: Self) -> Milliseconds {
    Milliseconds(end.milliseconds - start.milliseconds)
  }

  /// Whether less than `length` has passed since an event. False if the event never happened.
  func isWithin(_ length: Milliseconds, of event: Instant?) -> Bool {
    event.map { self - $0 < length } ?? false
  }
}
