// SPDX-License-Identifier: Apache-2.0
import HoldfastJSON

/// Reads JSON that an app's decoder can also read: valid UTF-8, with limited nesting.
enum JSONText {
  /// The nesting limit is that of Foundation's JSON coders.
  private static let options = JSONScanner.Options(depthMax: 512, repairsSurrogates: true)

  /// Returns the members of an object, or nil if `bytes` is anything else.
  static func members(_ bytes: [UInt8]) -> [JSONObject.Member]? {
    guard isUTF8(bytes), let members = try? JSONScanner.members(bytes, options) else { return nil }
    return members.map {
      .init(name: Array($0.name), quotedName: Array($0.quotedName), value: Array($0.value))
    }
  }

  /// Returns a value without the whitespace around it, or nil if it is not valid as a member.
  static func value(_ bytes: [UInt8]) -> [UInt8]? {
    isUTF8(bytes) ? JSONScanner.value(bytes, options).map { Array($0) } : nil
  }

  /// Decodes a string, or returns nil if `bytes` is anything else.
  static func string(_ bytes: [UInt8]) -> String? {
    JSONScanner.string(bytes, options).flatMap { String(validating: $0, as: UTF8.self) }
  }

  private static func isUTF8(_ bytes: [UInt8]) -> Bool {
    String(validating: bytes, as: UTF8.self) != nil
  }
}
