// SPDX-License-Identifier: Apache-2.0
import RESP

/// The cursor of `SCAN`, `HSCAN`, `SSCAN` or `ZSCAN`, tagged with the Redis process that issued it.
///
/// Each process orders its hash tables differently, so continuing a scan on another one would skip
/// elements. A cursor with another process's tag therefore restarts the scan, which may repeat
/// elements. The tag is the same on every host.
///
/// The tag is in the high bits, which Redis ignores if the cursor reaches it through a script or a
/// transaction (`dict.c`, `dictScan`). The whole stays below 2^53, for clients in JavaScript.
struct ProcessCursor {
  private static let positionBits: UInt64 = 40
  private static let tagCount: UInt64 = 1 << 12
  private static let marker: UInt64 = 1 << 52

  /// Redis' own cursor.
  let position: UInt64
  /// Nil for a cursor that has not passed through the daemon, or has no room for a tag.
  let tag: UInt64?

  init(position: UInt64, tag: UInt64?) {
    self.position = position
    self.tag = position > 0 && position >> Self.positionBits == 0 ? tag : nil
  }

  init(_ value: UInt64) {
    let isTagged = (Self.marker..<2 * Self.marker).contains(value)
    position = isTagged ? value % (1 << Self.positionBits) : value
    tag = isTagged ? (value >> Self.positionBits) % Self.tagCount : nil
  }

  var value: UInt64 { tag.map { Self.marker | $0 << Self.positionBits | position } ?? position }

  static func tag(ofProcess runID: String?) -> UInt64 {
    // FNV's factor, and the largest prime that fits.
    (runID ?? "").utf8.reduce(0) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 } % (tagCount - 3)
  }

  /// Returns a scan as this process must get it; nil if its cursor has no tag.
  static func command(_ arguments: RequestArguments, forProcess runID: String?) -> [UInt8]? {
    replacingCursor(in: arguments) { cursor in
      cursor.tag.map { $0 == tag(ofProcess: runID) ? cursor.position : 0 }
    }
  }

  /// Returns a scan that starts over; nil for any other command.
  static func restarted(_ arguments: RequestArguments) -> [UInt8]? {
    replacingCursor(in: arguments) { _ in 0 }
  }

  /// The index of a scan's cursor; nil for any other command.
  static func index(in arguments: RequestArguments) -> Int? {
    let start = HiddenStamps.start(ofCommandIn: arguments) ?? 0
    if arguments.matches(start, "SCAN") { return start + 1 }
    let hasKey =
      arguments.matches(0, "HSCAN") || arguments.matches(0, "SSCAN")
      || arguments.matches(0, "ZSCAN")
    return hasKey ? 2 : nil
  }

  private static func replacingCursor(in arguments: RequestArguments, with new: (Self) -> UInt64?)
    -> [UInt8]?
  {
    guard let index = index(in: arguments), let text = arguments.argument(index),
      let value = UInt64(String(decoding: text, as: UTF8.self)), let position = new(Self(value))
    else { return nil }
    var words = arguments.copied
    words[index] = Array(String(position).utf8)
    var command: [UInt8] = []
    command.writeCommand(words)
    return command
  }

  /// Returns this process's reply to a scan with the tag; nil if it needs none.
  static func tagged(_ reply: UnsafeRawBufferPointer, byProcess runID: String?) -> [UInt8]? {
    let lines = reply.split(separator: UInt8(ascii: "\n"), maxSplits: 3)
    guard lines.count == 4, reply.starts(with: "*2\r\n$".utf8),
      let position = UInt64(String(decoding: lines[2].dropLast(), as: UTF8.self)), position > 0
    else { return nil }
    var tagged: [UInt8] = []
    tagged.writeArrayHeader(2)
    tagged.writeBulk(String(Self(position: position, tag: tag(ofProcess: runID)).value))
    return tagged + lines[3]
  }
}
