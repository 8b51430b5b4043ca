// SPDX-License-Identifier: Apache-2.0
import HoldfastClient
import HoldfastClientCodable
import TestSupport
import Testing

/// An app's own unit tests need no daemon.
@Suite struct InMemoryTests {
  /// Simulators beside them leave other tests little time.
  private static let long = Duration.seconds(600)

  private struct Cart: Codable, Sendable, Equatable {
    var items: [String] = []
    var coupon: String?
  }

  /// As an app writes a page: it knows its session from the task alone.
  private func add(_ item: String) async throws {
    let session = try #require(RequestScope.current)
    var cart = try await session.value(Cart.self) ?? Cart()
    cart.items.append(item)
    try await session.setValue(cart)
  }

  @Test func savesSessionOnlyIfRequestSucceeds() async throws {
    let sessions = InMemorySessions()
    let first = RequestScope(sessions, id: nil)
    try await first.run { try await add("tea") }
    let id = try #require(await first.id)
    await #expect(throws: CancellationError.self) {
      try await RequestScope(sessions, id: id).run {
        try await add("milk")
        throw CancellationError()
      }
    }
    #expect(try await RequestScope(sessions, id: id).value(Cart.self) == Cart(items: ["tea"]))
    try await RequestScope(sessions, id: nil).run {}
    #expect(await sessions.count == 1, "a visitor who has nothing to keep has no session")
  }

  @Test func loginChangesIDAndDestroyedIDCannotBeReused() async throws {
    let sessions = InMemorySessions()
    let old = try await sessions.create([1], SessionOptions()).id
    let scope = RequestScope(sessions, id: old)
    try await scope.regenerate(SessionOptions(user: "ann"))
    let new = try #require(await scope.id)
    #expect(new != old)
    #expect(await sessions.user(of: new) == "ann")
    await #expect(throws: HoldfastError.noSession(.unknown)) { try await sessions.set(old, [2]) }
    #expect(try await sessions.end(of: old) == .regenerated)
    try await scope.destroy()
    #expect(try await sessions.get(new) == nil)
    await #expect(throws: HoldfastError.idTaken) {
      try await sessions.create([], id: new, SessionOptions())
    }
  }

  @Test func countsLoginWithoutExistingSession() async throws {
    let sessions = InMemorySessions()
    let expired = try #require(SessionID(String(repeating: "ab", count: 32)))
    for id in [nil, expired] {
      let scope = RequestScope(sessions, id: id)
      try await scope.regenerate(SessionOptions(user: "ann"), countsLogin: true)
      let new = try #require(await scope.id)
      #expect(await sessions.user(of: new) == "ann")
    }
    #expect(try await sessions.countLogin(of: "ann", isGood: false) == (2, 1))
  }

  @Test func requestConcurrentWithLoginKeepsNewCookie() async throws {
    let sessions = InMemorySessions()
    let cookie = try SessionCookie(maxAgeSeconds: 60)
    let old = try await sessions.create([1]).id
    let early = RequestScope(sessions, id: old)
    _ = try await early.data()
    let new = try await sessions.regenerate(old, SessionOptions(user: "ann")).id
    #expect(await cookie.header(after: RequestScope(sessions, id: old)) == nil, "never used")
    for scope in [early, RequestScope(sessions, id: old)] {
      await scope.set([2])
      #expect(try await scope.finish() == nil)
      #expect(await cookie.header(after: scope) == nil)
    }
    #expect(await sessions.count == 1, "none was made for them")
    #expect(try await sessions.get(new)?.data == [1])

    // Whoever logs in gets a session all the same.
    let second = RequestScope(sessions, id: old)
    try await second.regenerate(SessionOptions(user: "bob"))
    let id = try #require(await second.id)
    #expect(await cookie.header(after: second) == cookie.header(for: id))
  }

  @Test func expiredSessionCookieIsDeletedOnlyByDestroy() async throws {
    let sessions = InMemorySessions()
    let cookie = try SessionCookie()
    let expired = try #require(SessionID(String(repeating: "cd", count: 32)))
    let reader = RequestScope(sessions, id: expired)
    #expect(try await reader.data() == nil)
    #expect(await cookie.header(after: reader) == nil, "its answer may come after the login's")
    let leaver = RequestScope(sessions, id: expired)
    try await leaver.destroy()
    #expect(await cookie.header(after: leaver) == cookie.deletion)
  }

  @Test func duplicateLoginKeepsVisitorData() async throws {
    let sessions = InMemorySessions()
    let old = try await sessions.create([5]).id
    let scopes = [RequestScope(sessions, id: old), RequestScope(sessions, id: old)]
    for scope in scopes { _ = try await scope.data() }
    for scope in scopes {
      try await scope.regenerate(SessionOptions(user: "ann"))
      try await scope.finish()
      let id = try #require(await scope.id)
      #expect(try await sessions.get(id)?.data == [5])
    }
  }

  @Test(.realTime) func lockedWriteSucceedsOrThrows() async throws {
    let sessions = InMemorySessions()
    let id = try await sessions.create([1]).id
    await #expect(throws: HoldfastError.noSession(.unknown)) {
      try await RequestScope(sessions, id: id).withLock(ttl: Self.long) { scope in
        _ = try await scope.data()
        _ = try await sessions.regenerate(id, SessionOptions(user: "ann"))
        await scope.set([2])
      }
    }
    let visitor = RequestScope(sessions, id: nil)
    try await visitor.withLock { await $0.set([3]) }
    let new = try #require(await visitor.id)
    #expect(try await sessions.get(new)?.data == [3], "a first visitor has nothing to lock")
  }

  /// The app keeps its login in the data, and names no user.
  @Test func regenerationDoesNotUndoLogout() async throws {
    let sessions = InMemorySessions()
    let id = try await sessions.create([1]).id
    let scope = RequestScope(sessions, id: id)
    _ = try await scope.data()
    try await sessions.destroy(id)
    await scope.set([1, 2])
    for revoked in [scope, RequestScope(sessions, id: id)] {
      try await revoked.regenerate()
      #expect(try await revoked.finish() == nil)
      #expect(try await SessionCookie().header(after: revoked) == nil)
    }
    #expect(await sessions.count == 0)
  }

  @Test func aWriteSurvivesManyConflicts() async throws {
    let sessions = InMemorySessions()
    let id = try await sessions.create([0]).id
    let rivals = Lines()
    let store = ContendedStore(base: sessions) {
      guard rivals.all.count < 64 else { return }
      rivals.add("write")
      try await sessions.update(id) { $0[0] += 1 }
    }
    let scope = RequestScope(store, id: id) { _, _, theirs in theirs + [99] }
    await scope.set([0, 99])
    try await scope.finish()
    #expect(try await sessions.get(id)?.data == [64, 99])
  }

  @Test func aUsersSessionsAreLimited() async throws {
    let sessions = InMemorySessions()
    let first = try await sessions.create([1], SessionOptions(user: "ann")).id
    await #expect(throws: HoldfastError.sessionLimit) {
      try await sessions.create([2], SessionOptions(user: "ann", limit: (1, .reject)))
    }
    let second = try await sessions.create([2], SessionOptions(user: "ann", limit: (1, .evict)))
    #expect(second.ended.count == 1)
    #expect(try await sessions.end(of: first) == .evicted)
  }

  @Test func aCookieIsRenewedWithItsSession() async throws {
    let sessions = InMemorySessions()
    let cookie = try SessionCookie(maxAgeSeconds: 60)
    let scope = RequestScope(sessions, id: try await sessions.create([1]).id)
    #expect(await cookie.header(after: scope) == nil, "a request that did not use it")
    _ = try await scope.data()
    #expect(try await cookie.header(after: scope) == cookie.header(for: #require(await scope.id)))
  }

  @Test func previousIDResolvesUntilLogin() async throws {
    let sessions = InMemorySessions()
    let first = try await sessions.create([1]).id
    let second = try await sessions.regenerate(first).id
    let late = try await sessions.regenerate(first)
    #expect(late.id == second && !late.hasWon)
    #expect(try await sessions.get(first)?.newID == second)
    try await sessions.set(first, [2])
    #expect(try await sessions.get(second)?.data == [2])
    let options = SessionOptions(user: "ann")
    _ = try await sessions.regenerate(
      second, data: nil, grace: nil, countsLogin: true, options)
    #expect(try await sessions.get(first) == nil)
    #expect(try await sessions.countLogin(of: "ann", isGood: true) == (2, 0))
  }

  @Test(.realTime) func discardsChangesOfFailedLockBody() async throws {
    let sessions = InMemorySessions()
    let id = try await sessions.create([1]).id
    let scope = RequestScope(sessions, id: id)
    await scope.set([2])
    await #expect(throws: CancellationError.self) {
      try await scope.withLock(ttl: Self.long) { scope in
        #expect(try await scope.data() == [2], "written before the lock was taken")
        await scope.set([3])
        throw CancellationError()
      }
    }
    try await scope.finish()
    #expect(try await sessions.get(id)?.data == [2])

    // One that is over is replaced by the login, under the lock or not.
    let gone = try #require(SessionID(String(repeating: "cd", count: 32)))
    let expired = RequestScope(sessions, id: gone)
    try await expired.withLock(ttl: Self.long) { scope in
      try await scope.regenerate(SessionOptions(user: "bob"))
      await scope.set([7])
    }
    let fresh = try #require(await expired.id)
    #expect(try await sessions.get(fresh)?.data == [7])

    // A login under the lock takes the lock with it.
    try await scope.withLock(ttl: Self.long) {
      try await $0.regenerate(SessionOptions(user: "ann"))
    }
    let new = try #require(await scope.id)
    #expect(try await sessions.withLock(new, wait: .zero) { _ in true })
  }

  @Test func parallelRequestsAreMergedKeyByKey() async throws {
    let sessions = InMemorySessions()
    let first = RequestScope(sessions, id: nil)
    try await first.setValue(Cart(items: ["tea"], coupon: "A"))
    let id = try await first.finish()
    let scopes = (0..<2).map { _ in
      RequestScope(sessions, id: id, merge: RequestScope.mergingJSONKeys)
    }
    for scope in scopes { _ = try await scope.data() }
    try await scopes[0].setValue(Cart(items: ["tea", "milk"], coupon: "A"))
    try await scopes[1].setValue(Cart(items: ["tea"]))
    for scope in scopes { try await scope.finish() }
    #expect(
      try await RequestScope(sessions, id: id).value(Cart.self) == Cart(items: ["tea", "milk"]))
  }

  @Test(.realTime) func lockBodiesRunExclusivelyAndAreCanceledIfTheLockIsLost() async throws {
    let sessions = InMemorySessions()
    let id = try await sessions.create([0]).id
    try await withThrowingTaskGroup(of: Void.self) { group in
      for _ in 0..<10 {
        group.addTask {
          try await sessions.withLock(id, ttl: Self.long, wait: Self.long) { lock in
            let data = try await sessions.get(id)?.data ?? []
            await Task.yield()
            try await sessions.set(id, [data[0] + 1], token: lock.token)
          }
        }
      }
      try await group.waitForAll()
    }
    #expect(try await sessions.get(id)?.data == [10])
    await #expect(throws: HoldfastError.lockLost) {
      try await sessions.withLock(id, ttl: .milliseconds(30)) { lock in
        try await sessions.unlock(id, lock.token)
        try await Task.sleep(for: .seconds(60))
      }
    }
  }
}
