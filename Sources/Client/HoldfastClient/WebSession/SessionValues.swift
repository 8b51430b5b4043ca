// SPDX-License-Identifier: Apache-2.0

/// A session's data: the app's values and two reserved members that describe the cookie.
struct SessionValues: Equatable {
  var object = JSONObject()

  private static let lifetimeKey = "holdfast.lifetime"
  private static let renewedKey = "holdfast.renewed"

  static let reservedKeys = [lifetimeKey, renewedKey]

  static func isReserved(_ key: String) -> Bool { reservedKeys.contains(key) }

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

  /// Whether the app has changed any of its own keys.
  func differs(from base: SessionValues) -> Bool {
    (keys + base.keys).contains { object[$0] != base.object[$0] }
  }

  /// The keys that both these values and `theirs` have changed since `base`, unless they agree on a
  /// string, a boolean or a removal.
  func conflictingKeys(with theirs: JSONObject, base: SessionValues) -> [String] {
    (keys + base.keys).filter { key in
      let mayCount = object[key]?.first.map { !"\"tfn".utf8.contains($0) } ?? false
      return object[key] != base.object[key] && theirs[key] != base.object[key]
        && (mayCount || object[key] != theirs[key])
    }
  }

  private func number(_ key: String) -> Int? {
    object[key].flatMap { Int(String(decoding: $0, as: UTF8.self)) }.flatMap { $0 > 0 ? $0 : nil }
  }
}
