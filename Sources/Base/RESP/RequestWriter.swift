// SPDX-License-Identifier: Apache-2.0

/// Encodes requests into a preallocated buffer. The daemon uses it for the requests that it
/// generates most often.
public struct RequestWriter {
  private let room: UnsafeMutableRawBufferPointer
  private var count = 0
  private var argumentsDue: Int

  /// Encodes a request of `argumentCount` arguments that total at most `byteCount` bytes.
  ///
  /// `write` must write exactly that many arguments. A different number, or overflowing the buffer,
  /// is a programming error and traps.
  public static func request(
    argumentCount: Int, byteCount: Int, _ write: (inout RequestWriter) -> Void
  ) -> [UInt8] {
    let headsBytesMax = (argumentCount + 1) * (numberLineBytesMax + 2)
    return withUnsafeTemporaryAllocation(byteCount: headsBytesMax + byteCount, alignment: 1) {
      var writer = RequestWriter(room: $0, argumentsDue: argumentCount)
      writer.writeLine(ReplyType.array, argumentCount)
      write(&writer)
      precondition(writer.argumentsDue == 0, "the argument count does not match the header")
      return Array($0[..<writer.count])
    }
  }

  /// Encodes consecutive requests, each started with ``begin(encoded:argumentsDue:)``.
  ///
  /// `headCount` must be at least the number of arguments that are not already encoded, because
  /// each of them needs room for a bulk header.
  public static func requests(
    headCount: Int, byteCount: Int, _ write: (inout RequestWriter) -> Void
  ) -> [UInt8] {
    let headsBytesMax = headCount * (numberLineBytesMax + 2)
    return withUnsafeTemporaryAllocation(byteCount: headsBytesMax + byteCount, alignment: 1) {
      var writer = RequestWriter(room: $0, argumentsDue: 0)
      write(&writer)
      precondition(writer.argumentsDue == 0, "the argument count does not match the header")
      return Array($0[..<writer.count])
    }
  }

  /// Starts a request with its already encoded array header and first arguments. Returns the
  /// request's offset.
  @discardableResult
  public mutating func begin(encoded head: [UInt8], argumentsDue: Int) -> Int {
    precondition(self.argumentsDue == 0, "the argument count does not match the header")
    precondition(head.count <= room.count - count, "the buffer is too small")
    defer { self.argumentsDue = argumentsDue }
    let start = count
    copy(head)
    return start
  }

  private init(room: UnsafeMutableRawBufferPointer, argumentsDue: Int) {
    self.room = room
    self.argumentsDue = argumentsDue
  }

  /// Writes the next argument.
  public mutating func write(_ argument: [UInt8]) {
    beginArgument(byteCount: argument.count)
    copy(argument)
    endArgument()
  }

  /// Writes the concatenation of three parts as the next argument, without allocating.
  public mutating func write(_ head: [UInt8], _ middle: [UInt8], _ tail: [UInt8]) {
    beginArgument(byteCount: head.count + middle.count + tail.count)
    copy(head)
    copy(middle)
    copy(tail)
    endArgument()
  }

  private mutating func beginArgument(byteCount: Int) {
    precondition(
      byteCount <= room.count - count - numberLineBytesMax - 2, "the buffer is too small")
    writeLine(ReplyType.bulk, byteCount)
  }

  private mutating func endArgument() {
    room[count] = ASCII.carriageReturn
    room[count + 1] = ASCII.lineFeed
    count += 2
    argumentsDue -= 1
  }

  /// Writes `argumentCount` arguments that are already encoded as bulk strings.
  public mutating func write(encoded arguments: [UInt8], count argumentCount: Int) {
    precondition(arguments.count <= room.count - count, "the buffer is too small")
    copy(arguments)
    argumentsDue -= argumentCount
  }

  private mutating func copy(_ bytes: [UInt8]) {
    UnsafeMutableRawBufferPointer(rebasing: room[count...]).copyBytes(from: bytes)
    count += bytes.count
  }

  private mutating func writeLine(_ type: UInt8, _ value: Int) {
    var (digits, limit) = (1, 10)
    while digits < 18, value >= limit {
      digits += 1
      limit *= 10
    }
    let end = count + 1 + digits + 2
    _ = putNumberLine(type, Int64(value), in: room, endingAt: end)
    count = end
  }
}
