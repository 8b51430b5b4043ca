// SPDX-License-Identifier: Apache-2.0
import HoldfastClient

/// A third-party store that lets another request write just before each of its own writes.
struct ContendedStore: SessionStore {
  let base: any SessionStore
  let beforeWrite: @Sendable () async throws -> Void

  func set(
    _ id: SessionID, _ data: [UInt8], version: Int64?, token: LockToken?, keepingTTL: Bool
  ) async throws -> Int64 {
    try await beforeWrite()
    return try await base.set(id, data, version: version, token: token, keepingTTL: keepingTTL)
  }

  func create(_ data: [UInt8], id: SessionID?, _ options: SessionOptions) async throws -> NewSession
  {
    try await base.create(data, id: id, options)
  }

  func get(_ id: SessionID, address: String?, isTouching: Bool) async throws -> Session? {
    try await base.get(id, address: address, isTouching: isTouching)
  }

  func end(of id: SessionID) async throws -> SessionEnd? { try await base.end(of: id) }

  func regenerate(
    _ id: SessionID, data: [UInt8]?, grace: Duration?, countsLogin: Bool, _ options: SessionOptions
  ) async throws -> NewSession {
    try await base.regenerate(id, data: data, grace: grace, countsLogin: countsLogin, options)
  }

  func destroy(_ id: SessionID) async throws -> Ended { try await base.destroy(id) }

  func countLogin(
    of user: String, isGood: Bool, address: String?
  ) async throws -> (good: Int, failed: Int) {
    try await base.countLogin(of: user, isGood: isGood, address: address)
  }

  func lock(_ id: SessionID, ttl: Duration, wait: Duration) async throws -> SessionLock {
    try await base.lock(id, ttl: ttl, wait: wait)
  }

  func extend(_ id: SessionID, _ token: LockToken, ttl: Duration) async throws -> Bool {
    try await base.extend(id, token, ttl: ttl)
  }

  func unlock(_ id: SessionID, _ token: LockToken) async throws -> Bool {
    try await base.unlock(id, token)
  }
}
