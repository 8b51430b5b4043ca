// SPDX-License-Identifier: Apache-2.0

/// A zero-copy view of a request's arguments. Index 0 is the command name.
///
/// The view must not outlive the request's bytes or the buffer of argument ranges.
public struct RequestArguments {
  /// The whole encoded request.
  @usableFromInline package let frame: UnsafeRawBufferPointer
  @usableFromInline let ranges: UnsafeBufferPointer<ArgumentRange>

  /// Creates a view of the arguments at `ranges`, which must be relative to `frame` and within it.
  @inlinable
  public init(frame: UnsafeRawBufferPointer, ranges: UnsafeBufferPointer<ArgumentRange>) {
    self.frame = frame
    self.ranges = ranges
  }

  /// The number of arguments, including the command name.
  @inlinable
  public var count: Int { ranges.count }

  /// The bytes of an argument. `index` must be below ``count``.
  @inlinable
  public subscript(_ index: Int) -> UnsafeRawBufferPointer {
    // Checked in release builds too, because the client controls the number of arguments.
    precondition(index >= 0 && index < ranges.count, "no such argument")
    let range = ranges[index]
    let start = Int(range.start)
    return UnsafeRawBufferPointer(rebasing: frame[start..<start + Int(range.count)])
  }

  /// Returns the bytes of an argument, or nil if `index` is out of range.
  @inlinable
  public func argument(_ index: Int) -> UnsafeRawBufferPointer? {
    index >= 0 && index < ranges.count ? self[index] : nil
  }

  /// A view without the first arguments. Its ``frame`` is still the whole request.
  package func dropFirst(_ count: Int) -> RequestArguments {
    RequestArguments(frame: frame, ranges: UnsafeBufferPointer(rebasing: ranges.dropFirst(count)))
  }

  /// A copy of the arguments, which can outlive the request.
  package var copied: [[UInt8]] { (0..<count).map { Array(self[$0]) } }

  /// Copies the arguments into a temporary frame, and calls `body` with a view of them.
  public static func withView<Result>(
    of arguments: [[UInt8]], _ body: (RequestArguments) -> Result
  ) -> Result {
    var frame: [UInt8] = []
    let ranges = arguments.map { argument in
      frame += argument
      return ArgumentRange(start: frame.count - argument.count, count: argument.count)
    }
    return frame.withUnsafeBytes { frame in
      ranges.withUnsafeBufferPointer { body(RequestArguments(frame: frame, ranges: $0)) }
    }
  }
}
