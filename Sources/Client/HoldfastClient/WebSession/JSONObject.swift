// SPDX-License-Identifier: Apache-2.0

/// The top-level members of a JSON object. Values stay as text, so those that the app does not
/// change are written back byte for byte.
struct JSONObject: Equatable {
  struct Member: Equatable {
    /// The decoded name. These are bytes because `String` equates different Unicode spellings.
    let name: [UInt8]
    let quotedName: [UInt8]
    var value: [UInt8]
  }

  private var members: [Member] = []

  init() {}

  /// Returns nil unless `bytes` is a valid JSON object. Of duplicate names, the last one counts.
  init?(_ bytes: [UInt8]) {
    guard let all = JSONText.members(bytes) else { return nil }
    var names = Set<[UInt8]>()
    members = all.reversed().filter { names.insert($0.name).inserted }.reversed()
  }

  var keys: [String] { members.map { String(decoding: $0.name, as: UTF8.self) } }

  var bytes: [UInt8] {
    let pairs = members.map { $0.quotedName + [UInt8(ascii: ":")] + $0.value }
    return [UInt8(ascii: "{")] + Array(pairs.joined(separator: [UInt8(ascii: ",")]))
      + [UInt8(ascii: "}")]
  }

  subscript(key: String) -> [UInt8]? {
    get { members.first { $0.name.elementsEqual(key.utf8) }?.value }
    set {
      switch (members.firstIndex { $0.name.elementsEqual(key.utf8) }, newValue) {
      case (let index?, let value?): members[index].value = value
      case (let index?, nil): members.remove(at: index)
      case (nil, let value?):
        members.append(Member(name: Array(key.utf8), quotedName: Self.quoted(key), value: value))
      case (nil, nil): break
      }
    }
  }

  /// Applies the difference between `base` and `changed`, as `SESSION.SET … MERGE` does.
  mutating func apply(from base: JSONObject, to changed: JSONObject) {
    for key in base.keys + changed.keys where base[key] != changed[key] { self[key] = changed[key] }
  }

  static func quoted(_ text: String) -> [UInt8] {
    var result = [UInt8(ascii: "\"")]
    for byte in text.utf8 {
      switch byte {
      case UInt8(ascii: "\""), UInt8(ascii: "\\"): result += [UInt8(ascii: "\\"), byte]
      case ..<0x20: result += "\\u00\(byte < 0x10 ? "0" : "")\(String(byte, radix: 16))".utf8
      default: result.append(byte)
      }
    }
    return result + [UInt8(ascii: "\"")]
  }
}
