// SPDX-License-Identifier: Apache-2.0
import HoldfastClient
import TestSupport
import Testing

/// Source written against release 1d1f191. Marking a test deprecated silences the warnings in it.
struct DeprecatedClientAPITests {
  @available(*, deprecated)
  @Test func theConnectTimeoutIsSetInMilliseconds() {
    var configuration = HoldfastClient.Configuration()
    #expect(configuration.connectMilliseconds == 2_000)
    configuration.connectMilliseconds += 500
    #expect(configuration.connectTimeout == .milliseconds(2_500))
  }

  @available(*, deprecated)
  @Test(.realTime) func sessionsAreCreatedAndRegeneratedWithLabeledOptions() async throws {
    try await withClient { client, _ in
      let policy: HoldfastClient.LimitPolicy = .reject
      let id = try await client.create(
        [1], user: "ann", idleSeconds: 600, absoluteSeconds: 900, address: "127.1.0.1",
        bindTo: "127.1.0.0/16", meta: "{}", limit: (1, policy))
      let session = try #require(try await client.get(id, address: "127.1.0.1"))
      #expect(session.data == [1] && session.user == "ann")
      #expect((300_000...600_000).contains(session.ttlMilliseconds))
      let details = try #require(try await client.details(of: id, address: "127.1.0.1"))
      #expect(details.absoluteMilliseconds - details.createdMilliseconds == 900_000)
      #expect(details.address == "127.1.0.1" && details.meta == "{}")
      await #expect(throws: HoldfastError.bindingMismatch) {
        try await client.get(id, address: "127.2.0.1")
      }
      await #expect(throws: HoldfastError.sessionLimit) {
        try await client.create([2], user: "ann", limit: (count: 1, policy: .reject))
      }

      let guest: SessionID = try await client.create([3])
      let (renamed, hasWon, confirmation) = try await client.regenerate(
        guest, graceMilliseconds: 60_000)
      #expect(hasWon && confirmation == .confirmed)
      #expect(try await client.get(guest)?.newID == renamed)
      let member = try await client.regenerate(renamed, user: "bob", bindTo: "127.1.0.0/16").id
      #expect(try await client.get(member, address: "127.1.0.1")?.user == "bob")
      await #expect(throws: HoldfastError.bindingMismatch) {
        try await client.get(member, address: "127.2.0.1")
      }

      try await client.login("bob", isGood: false)
      #expect(try await client.countLogin(of: "bob", isGood: true) == (1, 1))
    }
  }

  @available(*, deprecated)
  @Test(.realTime) func locksTakeMilliseconds() async throws {
    try await withClient { client, _ in
      let id = try await client.create([1], idleSeconds: 600)
      func remainingMilliseconds() async throws -> Int64? {
        do {
          try await client.unlock(id, client.lock(id, waitMilliseconds: 0).token)
          return nil
        } catch HoldfastError.lockBusy(let remaining) {
          return remaining
        }
      }
      let lock = try await client.lock(id, ttlMilliseconds: 60_000)
      #expect((10_001...60_000).contains(try await remainingMilliseconds() ?? 0))
      #expect(try await client.extend(id, lock.token, milliseconds: 200_000))
      #expect((60_001...200_000).contains(try await remainingMilliseconds() ?? 0))
      #expect(try await client.set(id, [2], version: 1, token: lock.token) == 2)
      #expect(try await client.set(id, [3], keepingTTL: true) == 3)
      #expect(try await client.unlock(id, lock.token))

      let version = try await client.withLock(id, ttlMilliseconds: 60_000, waitMilliseconds: 0) {
        try await client.set(id, [4], token: $0.token)
      }
      #expect(version == 4)
      #expect(try await remainingMilliseconds() == nil)
    }
  }

  @available(*, deprecated)
  @Test(.realTime) func aLockBodyNeedNotEscape() async throws {
    struct Failure: Error {}
    try await withClient { client, _ in
      let id: SessionID = try await client.create([0])
      func locked(_ body: @Sendable (SessionLock) async throws -> Int) async throws -> Int {
        try await client.withLock(id, body)
      }
      // Repeated because a child task that still retains the body would trap only occasionally.
      for round in 0..<100 {
        #expect(try await locked { _ in round } == round)
        await #expect(throws: Failure.self) { try await locked { _ in throw Failure() } }
      }
    }
  }

  @available(*, deprecated)
  @Test(.realTime) func aRequestScopeMergesLogsInAndLocks() async throws {
    try await withClient { client, _ in
      let id: SessionID = try await client.create([1])
      let scope = RequestScope(client, id: id) { mine, theirs in mine + theirs }
      #expect(try await scope.data() == [1])
      await scope.set([2])
      try await client.set(id, [3])
      try await scope.finish()
      #expect(try await client.get(id)?.data == [2, 3])

      try await scope.regenerate(user: "ann")
      try await scope.withLock(waitMilliseconds: 100) { await $0.set([4]) }
      let newID = try #require(await scope.id)
      let session = try await client.get(newID)
      #expect(newID != id && session?.user == "ann" && session?.data == [4])
    }
  }

  /// Not marked deprecated, so the compiler warns if one of these calls selects a forwarder.
  @Test(.realTime) func callsThatMatchBothFormsUseTheCurrentOne() async throws {
    try await withClient { client, _ in
      let created = try await client.create([1])
      let regenerated = try await client.regenerate(created.id)
      #expect(type(of: created) == NewSession.self && type(of: regenerated) == NewSession.self)
      let id = regenerated.id
      let lock = try await client.lock(id)
      #expect(try await client.unlock(id, lock.token))
      try await client.withLock(id) { _ = try await client.set(id, [2], token: $0.token) }
      let scope = RequestScope(client, id: id, merge: nil)
      try await scope.withLock { await $0.set([3]) }
      try await scope.regenerate()
      #expect(try await scope.data() == [3])
    }
  }
}
