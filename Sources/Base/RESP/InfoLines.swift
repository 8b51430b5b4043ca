// SPDX-License-Identifier: Apache-2.0

extension RESPValue {
  /// The maximum number of bytes parsed from an `INFO` reply. A normal reply has about 10 KB.
  public static let infoBytesMax = 1 << 20

  /// Calls `body` with the name and value of each line of an `INFO` reply. They are passed as
  /// bytes, so that a large reply stays cheap to read.
  public func forEachInfoLine(
    _ body: (_ name: ArraySlice<UInt8>, _ value: ArraySlice<UInt8>) -> Void
  ) {
    let text = infoText
    var start = text.startIndex
    while let line = Self.infoLine(in: text, from: &start) {
      body(text[line.name], text[line.value])
    }
  }

  /// Returns the value of the first `INFO` field with this name.
  public func infoField(_ name: StaticString) -> String? {
    let text = infoText
    var start = text.startIndex
    while let line = Self.infoLine(in: text, from: &start) {
      guard line.name.count == name.utf8CodeUnitCount,
        name.withUTF8Buffer({ $0.elementsEqual(text[line.name]) })
      else { continue }
      return String(decoding: text[line.value], as: UTF8.self)
    }
    return nil
  }

  private var infoText: ArraySlice<UInt8> {
    switch self {
    case .bulk(let bytes), .verbatim(_, let bytes): bytes.prefix(Self.infoBytesMax)
    case .simple(let line): ArraySlice(line.utf8.prefix(Self.infoBytesMax))
    case .error, .integer, .null, .array, .map, .set, .double, .boolean, .bigNumber, .push: []
    }
  }

  /// Returns the next line that contains a colon, and advances `start` past it.
  private static func infoLine(
    in text: ArraySlice<UInt8>, from start: inout Int
  ) -> (name: Range<Int>, value: Range<Int>)? {
    while start < text.endIndex {
      let line = text[start...].prefix { $0 != ASCII.lineFeed && $0 != ASCII.carriageReturn }
      start = line.endIndex + 1
      guard let colon = line.firstIndex(of: UInt8(ascii: ":")) else { continue }
      return (line.startIndex..<colon, colon + 1..<line.endIndex)
    }
    return nil
  }
}
