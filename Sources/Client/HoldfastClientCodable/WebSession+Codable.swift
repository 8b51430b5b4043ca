// SPDX-License-Identifier: Apache-2.0
import Foundation
import HoldfastClient

extension WebSession {
  /// Returns a value, decoded from JSON.
  ///
  /// - Parameters:
  ///   - type: The value's type.
  ///   - key: The value's key.
  /// - Returns: The value, or `nil` if the key does not exist.
  /// - Throws: `DecodingError` if the value has another type, or `HoldfastError` if the session
  ///   cannot be read.
  public func value<Value: Decodable & Sendable>(
    _ type: Value.Type, forKey key: String
  ) async throws -> Value? {
    try await json(forKey: key).map { try JSONDecoder().decode(type, from: Data($0)) }
  }

  /// Sets a value, encoded as JSON. The change is saved at the end of the request.
  ///
  /// - Parameters:
  ///   - value: The new value.
  ///   - key: The value's key.
  /// - Throws: `EncodingError`, `WebSessionError` for a reserved key or a finished request, or
  ///   `HoldfastError` if the session cannot be read.
  public func setValue(_ value: some Encodable & Sendable, forKey key: String) async throws {
    try await setJSON(stableJSON(value), forKey: key)
  }
}

/// Sorts the keys, so that an unchanged value has the same bytes and causes no write.
func stableJSON(_ value: some Encodable) throws -> [UInt8] {
  let encoder = JSONEncoder()
  encoder.outputFormatting = .sortedKeys
  return [UInt8](try encoder.encode(value))
}
