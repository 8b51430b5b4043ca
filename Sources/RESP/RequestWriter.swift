// SPDX-License-Identifier: Apache-2.0

/// Writes a request into room that is there from the start: what the daemon itself sends most is
/// made this way.
public struct RequestWriter {
  private let room: UnsafeMutableRawBufferPointer
  private var count = 0
  private var argumentsDue: Int

  /// A request of `argumentCount` arguments, which have at most `byteCount` bytes together. `write`
  /// writes all of them: one more or one less, or more bytes than there is room for, would be the
  /// caller's mistake, and is a trap.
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

  /// Some requests behind each other, each begun by ``begin(encoded:argumentsDue:)``. `headCount`:
  /// at least as many as there are arguments that are not written as they are sent.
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

  /// Begins a request with its head and first arguments as they are sent. Returns where it begins.
  @discardableResult
  public mutating func begin(encoded head: [UInt8], argumentsDue: Int) -> Int {
    precondition(self.argumentsDue == 0, "the argument count does not match the header")
    precondition(head.count <= room.count - count, "too little room")
    defer { self.argumentsDue = argumentsDue }
    let start = count
    copy(head)
    return start
  }

  private init(room: UnsafeMutableRawBufferPointer, argumentsDue: Int) {
    self.room = room
    self.argumentsDue = argumentsDue
  }

  /// The next argument.
  public mutating func write(_ argument: [UInt8]) {
    beginArgument(byteCount: argument.count)
    copy(argument)
    endArgument()
  }

  /// The next argument, from three parts: nothing is allocated to put them together.
  public mutating func write(_ head: [UInt8], _ middle: [UInt8], _ tail: [UInt8]) {
    beginArgument(byteCount: head.count + middle.count + tail.count)
    copy(head)
    copy(middle)
    copy(tail)
    endArgument()
  }

  private mutating func beginArgument(byteCount: Int) {
    precondition(byteCount <= room.count - count - numberLineBytesMax - 2, "too little room")
    writeLine(ReplyType.bulk, byteCount)
  }

  private mutating func endArgument() {
    room[count] = ASCII.carriageReturn
    room[count + 1] = ASCII.lineFeed
    count += 2
    argumentsDue -= 1
  }

  /// So many arguments as they are sent: each with its head and its end.
  public mutating func write(encoded arguments: [UInt8], count argumentCount: Int) {
    precondition(arguments.count <= room.count - count, "too little room")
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
