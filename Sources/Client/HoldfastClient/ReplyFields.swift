// SPDX-License-Identifier: Apache-2.0
import RESP

/// The field names of replies, in the order in which RESP2 sends their values.
///
/// `SESSION.LOGIN` and `SESSION.STATS` are not listed, because their replies include the names.
enum ReplyFields {
  static let create = ["id", "version", "evicted", "handle"]
  static let regenerate = ["id", "won", "state", "handle", "evicted"]
  static let get = ["data", "version", "user", "ttl", "id"]
  static let full = get + ["created", "seen", "absolute", "authenticated", "ip", "meta", "handle"]
  static let ended = ["count", "state"]
  static let list = ["cursor", "rows"]
  static let row = ["handle", "created", "seen", "ttl", "ip", "meta"]
  static let lock = ["token", "fencing"]
  static let opened = get + ["mismatch", "token", "former"]
}

extension RESPValue {
  /// The fields of a RESP3 map, or of a RESP2 array whose values have these names.
  func fields(_ names: [String]) -> [String: RESPValue]? {
    guard case .array(let values) = self else { return dictionary }
    return Dictionary(uniqueKeysWithValues: zip(names, values))
  }
}
