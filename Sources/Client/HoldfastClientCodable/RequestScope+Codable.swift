// SPDX-License-Identifier: Apache-2.0
import Foundation
import HoldfastClient

extension RequestScope {
  /// A merge function that combines two requests' changes to a JSON object, key by key.
  ///
  /// If both changed the same key, this request's value wins. It throws if the data is not a JSON
  /// object.
  public static let mergingJSONKeys: Merge = { read, mine, theirs in
    func object(_ data: [UInt8]) throws -> [String: Any] {
      guard !data.isEmpty else { return [:] }
      let value = try JSONSerialization.jsonObject(with: Data(data))
      guard let object = value as? [String: Any] else { throw HoldfastError.conflict(version: nil) }
      return object
    }
    func text(_ value: Any?) throws -> Data? {
      try value.map {
        try JSONSerialization.data(withJSONObject: $0, options: [.fragmentsAllowed, .sortedKeys])
      }
    }
    let (before, after) = (try object(read), try object(mine))
    var merged = try object(theirs)
    for key in Set(before.keys).union(after.keys)
    where try text(before[key]) != text(after[key]) {
      merged[key] = after[key]
    }
    return [UInt8](try JSONSerialization.data(withJSONObject: merged, options: .sortedKeys))
  }

  /// Returns the session's data, decoded from JSON.
  ///
  /// - Parameter type: The data's type.
  /// - Returns: The value, or `nil` if there is no session and nothing has been set.
  /// - Throws: `DecodingError` if the data has another type, or `HoldfastError` if the session
  ///   cannot be read.
  public func value<Value: Decodable & Sendable>(_ type: Value.Type) async throws -> Value? {
    guard let data = try await data() else { return nil }
    return try JSONDecoder().decode(type, from: Data(data))
  }

  /// Replaces the session's data with a value, encoded as JSON. `finish()` writes it.
  ///
  /// - Parameter value: The new data.
  /// - Throws: `EncodingError` if the value cannot be encoded.
  public func setValue(_ value: some Encodable & Sendable) async throws {
    set(try stableJSON(value))
  }
}
