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

  /// Whether saving these values would replace a change that was made from `base` to `theirs`.
  func overwrites(_ theirs: JSONObject, base: SessionValues) -> Bool {
    (keys + base.keys).contains { key in
      object[key] != base.object[key] && theirs[key] != base.object[key]
        && theirs[key] != object[key]
    }
  }

  private func number(_ key: String) -> Int? {
    object[key].flatMap { Int(String(decoding: $0, as: UTF8.self)) }.flatMap { $0 > 0 ? $0 : nil }
  }
}
