// SPDX-License-Identifier: Apache-2.0

/// A session's data: the app's values and two reserved members that describe the cookie.
struct SessionValues: Equatable {
  var object = JSONObject()

  private static let lifetimeKey = "holdfast.lifetime"
  private static let renewedKey = "holdfast.renewed"

  static func isReserved(_ key: String) -> Bool { key == lifetimeKey || key == renewedKey }

  var keys: [String] { object.keys.filter { !Self.isReserved($0) } }

  /// The session's own lifetime in seconds, if a request has set one.
  var lifetime: Int? {
    get { number(Self.lifetimeKey) }
    set { object[Self.lifetimeKey] = newValue.map { Array("\($0)".utf8) } }
  }

  /// When a cookie with `Max-Age` was last sent, in seconds since 1970.
  var renewed: Int? {
    get { number(Self.renewedKey) }
    set { object[Self.renewedKey] = newValue.map { Array("\($0)".utf8) } }
  }

  /// The keys that both these values and `theirs` have changed since `base`, even to equal values.
  func conflictingKeys(with theirs: JSONObject, base: SessionValues) -> [String] {
    (keys + base.keys).filter { object[$0] != base.object[$0] && theirs[$0] != base.object[$0] }
  }

  private func number(_ key: String) -> Int? {
    object[key].flatMap { Int(String(decoding: $0, as: UTF8.self)) }.flatMap { $0 > 0 ? $0 : nil }
  }
}
