// SPDX-License-Identifier: Apache-2.0
import HoldfastJSON

/// Splits a session's JSON object into its top-level members without decoding their values.
enum JSONMembers {
  /// Merging runs on the event loop, and each member costs several dictionary operations.
  static let countMax = 4096

  static func split(_ json: [UInt8]) throws(JSONScanner.TooManyMembers) -> [JSONScanner.Member]? {
    try JSONScanner.members(json, .init(memberCountMax: countMax))
  }
}
