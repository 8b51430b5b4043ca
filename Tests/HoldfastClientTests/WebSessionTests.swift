// SPDX-License-Identifier: Apache-2.0
import HoldfastClientCodable
import TestSupport
import Testing

@testable import HoldfastClient

/// Covers what the conformance suite cannot reach over HTTP.
@Suite(.realTime) struct WebSessionTests {
  private struct Failure: Error {}

  @Test(arguments: Backend.allCases)
  func concurrentRequestsKeepEachOthersKeys(_ backend: Backend) async throws {
    try await backend.with { store in
      var browser = try Browser(store)
      try await browser.request { try await $0.setValue(1, forKey: "gone") }
      let sessions = (0..<64).map { _ in browser.session() }
      // One after another, each read would wait for the turn of the previous one to expire.
      try await withThrowingTaskGroup(of: [String].self) { reads in
        for session in sessions { reads.addTask { try await session.keys() } }
        for try await keys in reads { #expect(keys == ["gone"]) }
      }
      try await browser.request { try await $0.removeValue(forKey: "gone") }
      try await withThrowingTaskGroup(of: Void.self) { tasks in
        for (number, session) in sessions.enumerated() {
          tasks.addTask {
            try await session.run { try await session.setValue(number, forKey: "\(number)") }
          }
        }
        try await tasks.waitForAll()
      }
      #expect(try await Set(browser.session().keys()) == Set((0..<64).map { "\($0)" }))
    }
  }

  @Test(arguments: Backend.allCases)
  func theLockSerializesUpdatesOfOneKey(_ backend: Backend) async throws {
    try await backend.with { store in
      var browser = try Browser(store) {
        $0.locksSessions = true
        $0.lockTimeout = .seconds(600)
      }
      try await browser.request { try await $0.login("ann") }
      try await browser.request {
        try await $0.rotateID()
        try await $0.setValue(0, forKey: "count")
      }
      try await withThrowingTaskGroup(of: Void.self) { tasks in
        for session in (0..<10).map({ _ in browser.session() }) {
          tasks.addTask {
            try await session.run {
              let count = try await session.value(Int.self, forKey: "count") ?? 0
              try await session.setValue(count + 1, forKey: "count")
            }
          }
        }
        try await tasks.waitForAll()
      }
      #expect(try await browser.storedText() == #"{"count":10}"#)
      #expect(browser.log.all.isEmpty)
    }
  }

  @Test(arguments: Backend.allCases)
  func requestScopeAndWebSessionReadEachOthersData(_ backend: Backend) async throws {
    try await backend.with { store in
      var browser = try Browser(store)
      let old = RequestScope(store, id: nil)
      try await old.regenerate(SessionOptions(user: "ann"))
      browser.id = await old.id
      #expect(try await browser.request { try await $0.user() } == "ann", "a login without data")
      await old.set(Array(#"{ "big" : 12345678901234567890.10, "\ud800": [ ] }"#.utf8))
      try await old.finish()
      try await browser.request { try await $0.setValue("é", forKey: "new") }
      #expect(
        try await browser.storedText() == #"{"big":12345678901234567890.10,"\ud800":[ ],"new":"é"}"#
      )
      #expect(try await RequestScope(store, id: browser.id).session()?.user == "ann")
    }
  }

  @Test(arguments: Backend.allCases)
  func theRememberMeHookRunsBeforeEachRevocation(_ backend: Backend) async throws {
    try await backend.with { store in
      let calls = Lines()
      let remember = try SessionCookie(name: "remember")
      var browser = try Browser(store) {
        $0.rememberMeCookies = [remember]
        $0.invalidateRememberMeTokens = { user in
          calls.add("\(user) \(try await store.list(user, cursor: "0", count: 10).rows.count)")
          _ = try await WebSession.current.user()
        }
      }
      for _ in 0..<3 {
        browser.id = nil
        try await browser.request { try await $0.login("ann") }
      }
      try await browser.request { session in
        let other = try #require(try await session.devices().first { !$0.isCurrent })
        #expect(other.address == "192.0.2.1" && other.userAgent == "Test \"1\"\n")
        #expect(try await session.revoke(other.handle))
        #expect(try await session.logoutOthers().count == 1)
        #expect(try await session.logoutEverywhere().count == 1)
        #expect(try await session.user() == nil)
      }
      #expect(calls.all == ["ann 3", "ann 2", "ann 1"])
      let deletions = [remember.deletion, SessionCookie.standard.deletion]
      #expect(browser.headers == deletions)
      try await browser.request { try await $0.login("ann") }
      try await browser.request { try await $0.revoke($0.devices()[0].handle) }
      #expect(browser.headers == deletions, "revoking the current session is a logout")
      try await browser.request { try await $0.login("bob") }
      try await browser.request { try await $0.login("eve") }
      #expect(browser.headers.first == remember.deletion, "after a change of user")
      #expect(try await store.countLogin(of: "ann", isGood: false, address: nil) == (4, 1))
    }
  }

  @Test(arguments: Backend.allCases)
  func aLoginKeepsOnlyDataThatIsTheUsers(_ backend: Backend) async throws {
    try await backend.with { store in
      var browser = try Browser(store)
      try await browser.request { try await $0.setValue(7, forKey: "cart") }
      var twin = browser
      try await browser.request { session in
        _ = try await session.keys()
        try await twin.request { try await $0.login("ann") }
        try await session.login("ann")
      }
      #expect(try await browser.storedText() == #"{"cart":7}"#, "after a double submission")
      try await twin.request { try await $0.login("bob") }
      #expect(try await twin.storedText() == "{}", "after a change of user")
      try await browser.request { session in
        _ = try await session.keys()
        try await store.logoutAll("ann", except: nil)
        try await session.login("ann")
      }
      #expect(try await browser.storedText() == "{}", "after a revocation")
    }
  }

  @Test(arguments: Backend.allCases)
  func aPersistentCookieIsRenewedOnlyWhileItsIDIsValid(_ backend: Backend) async throws {
    try await backend.with { store in
      var browser = try Browser(store) { $0.cookie = try SessionCookie(maxAgeSeconds: 86_400) }
      try await browser.request { try await $0.setValue(1, forKey: "a") }
      let id = try #require(browser.id)
      #expect(try await (store.get(id)?.ttlMilliseconds ?? 0) > 80_000_000)
      #expect(try await browser.request { try await $0.keys() } == ["a"])
      #expect(browser.headers.isEmpty, "the cookie is fresh")

      let aged = Array(#"{"a":1,"holdfast.renewed":1}"#.utf8)
      try await store.set(id, aged)
      try await browser.request { _ = try await $0.keys() }
      #expect(browser.headers == [browser.manager.settings.cookie.header(for: id)])

      try await store.set(id, aged)
      var (slow, quick) = (browser, browser)
      try await slow.request { session in
        _ = try await session.keys()
        try await quick.request { try await $0.login("ann") }
      }
      #expect(slow.headers.isEmpty)

      try await quick.request { try await $0.setLifetime(.seconds(90 * 86_400)) }
      #expect(quick.headers.first?.hasSuffix("Max-Age=7776000") == true)
      try await quick.request { try await $0.rotateID() }
      #expect(quick.headers.first?.hasSuffix("Max-Age=7776000") == true)
    }
  }

  @Test(arguments: Backend.allCases, [true, false])
  func onlyAChosenMaximumShortensALifetime(_ backend: Backend, isChosen: Bool) async throws {
    try await backend.with { store in
      var browser = try Browser(store) {
        if isChosen { $0.absoluteLifetime = .seconds(30 * 86_400) }
      }
      try await browser.request { try await $0.login("ann") }
      try await browser.request { try await $0.setLifetime(.seconds(399 * 86_400)) }
      let days: Int64 = isChosen ? 30 : 399
      let id = try #require(browser.id)
      let session = try #require(try await store.get(id))
      #expect((session.ttlMilliseconds + 3_600_000) / 86_400_000 == days)
      #expect(browser.headers.first?.hasSuffix("Max-Age=\(days * 86_400)") == true)
    }
  }

  @Test(arguments: Backend.allCases, [true, false])
  func aRenewalRestartsOnlyTheDefaultMaximum(_ backend: Backend, isChosen: Bool) async throws {
    try await backend.with { store in
      var browser = try Browser(store) {
        $0.cookie = try SessionCookie(maxAgeSeconds: 86_400)
        if isChosen { $0.absoluteLifetime = .seconds(30 * 86_400) }
      }
      try await browser.request { try await $0.login("ann") }
      let id = try #require(browser.id)
      try await store.touch(id, address: nil, idle: nil, absolute: .seconds(600), meta: nil)
      try await store.set(id, Array(#"{"holdfast.renewed":1}"#.utf8))
      try await browser.request { _ = try await $0.keys() }
      let session = try #require(try await store.get(id))
      #expect((session.ttlMilliseconds <= 600_000) == isChosen)

      try await store.touch(id, address: nil, idle: nil, absolute: .seconds(600), meta: nil)
      try await browser.request { try await $0.rotateID() }
      let newID = try #require(browser.id)
      let rotated = try #require(try await store.get(newID))
      #expect((rotated.ttlMilliseconds <= 600_000) == isChosen, "after a rotation")
    }
  }

  @Test(arguments: [Backend.resp2, .resp3])
  func bothProtocolsDecodeEveryReply(_ backend: Backend) async throws {
    try await backend.with { store in
      let client = try #require(store as? HoldfastClient)
      let options = SessionOptions(user: "ann", address: "::1", meta: "{}", limit: (1, .evict))
      let first = try await client.create([1], options)
      let second = try await client.regenerate(client.create([2]).id, options)
      #expect(second.ended == [first.handle] && second.hasWon)
      let details = try #require(try await client.details(of: second.id))
      #expect(details.handle == second.handle && details.address == "::1" && details.meta == "{}")
      #expect(try await client.create([3], options).ended == [second.handle])
      #expect(try await client.activeCount() == 1)
    }
  }

  @Test func aFailedRequestKeepsItsLoginButNotItsValues() async throws {
    var browser = try Browser(InMemorySessions())
    try await browser.request { try await $0.setValue(1, forKey: "a") }
    let session = browser.session()
    await #expect(throws: Failure.self) {
      try await session.run {
        try await session.login("ann")
        try await session.setValue(2, forKey: "a")
        throw Failure()
      }
    }
    browser.id = SessionCookie.standard.id(in: await session.setCookieHeaders)
    #expect(try await browser.storedText() == #"{"a":1}"#)
    #expect(try await browser.session().user() == "ann")
    await #expect(throws: WebSessionError.finished) { try await session.setValue(3, forKey: "a") }
  }

  @Test func childTasksOfARequestShareOneSession() async throws {
    let store = InMemorySessions()
    var browser = try Browser(store)
    try await browser.request { session in
      try await withThrowingTaskGroup(of: Void.self) { tasks in
        for number in 0..<8 {
          tasks.addTask {
            try await session.setValue(number, forKey: "\(number)")
            try await session.login("ann")
          }
        }
        try await tasks.waitForAll()
      }
    }
    #expect(await store.count == 1)
    #expect(try await browser.session().keys().count == 8)
  }

  @Test func aClearThatOverlapsALoginLeavesTheNewCookieAlone() async throws {
    var slow = try Browser(InMemorySessions())
    try await slow.request { try await $0.setValue(1, forKey: "a") }
    var quick = slow
    try await slow.request { session in
      _ = try await session.keys()
      try await quick.request { try await $0.login("ann") }
      try await session.clear()
      try await session.setValue(2, forKey: "a")
    }
    #expect(slow.headers.isEmpty)
  }

  @Test(arguments: [true, false]) func aBrowserThatMissedItsLoginStartsOver(logsOut: Bool)
    async throws
  {
    var stale = try Browser(InMemorySessions())
    try await stale.request { try await $0.setValue(1, forKey: "a") }
    var quick = stale
    try await quick.request { try await $0.login("ann") }
    try await stale.request { session in
      if logsOut { try await session.logout() } else { try await session.rotateID() }
      try await session.setValue(2, forKey: "token")
    }
    #expect(try await stale.session().keys() == ["token"])
  }

  @Test func aRevocationWithoutTheRememberMeHookEndsSessionsAndThrows() async throws {
    var browser = try Browser(InMemorySessions()) {
      $0.rememberMeCookies = [try SessionCookie(name: "remember")]
    }
    let manager = browser.manager
    let revocations: [(left: Int, run: @Sendable (WebSession) async throws -> Void)] = [
      (1, { try await $0.revoke($0.devices().first { !$0.isCurrent }?.handle ?? "") }),
      (1, { try await $0.logoutOthers() }),
      (0, { try await $0.logoutEverywhere() }),
      (0, { _ in try await manager.logoutEverywhere("ann") }),
    ]
    for (left, revoke) in revocations {
      try await manager.store.logoutAll("ann", except: nil)
      for _ in 0..<2 {
        browser.id = nil
        try await browser.request { try await $0.login("ann") }
      }
      let session = browser.session()
      await #expect(throws: WebSessionError.missingRememberMeHook) { try await revoke(session) }
      #expect(try await manager.devices(of: "ann").count == left)
    }
  }

  @Test func aFailingRememberMeHookRevokesNothing() async throws {
    var browser = try Browser(InMemorySessions()) {
      $0.invalidateRememberMeTokens = { _ in throw Failure() }
    }
    try await browser.request { try await $0.login("ann") }
    await #expect(throws: Failure.self) { try await browser.manager.logoutEverywhere("ann") }
    #expect(try await browser.manager.devices(of: "ann").count == 1)
  }

  @Test func misuseIsReported() async throws {
    let store = InMemorySessions()
    var browser = try Browser(store) { $0.binding = .enforce }
    browser.address = nil
    let session = browser.session()
    #expect(throws: WebSessionError.noCurrentSession) { try WebSession.current }
    await #expect(throws: WebSessionError.missingAddress) { try await session.login("ann") }
    await #expect(throws: WebSessionError.notLoggedIn) { try await session.logoutOthers() }
    for user in ["", "*"] {
      await #expect(throws: WebSessionError.invalidUser) { try await session.login(user) }
      await #expect(throws: WebSessionError.invalidUser) {
        try await browser.manager.logoutEverywhere(user)
      }
    }
    await #expect(throws: WebSessionError.reservedKey) {
      try await session.setValue(1, forKey: "holdfast.lifetime")
    }
    await #expect(throws: WebSessionError.invalidJSON) {
      try await session.setJSON(Array(#"1,"admin":true"#.utf8), forKey: "a")
    }
    await #expect(throws: WebSessionError.invalidSetting("lifetime")) {
      try await session.setLifetime(.zero)
    }
    #expect(throws: WebSessionError.invalidSetting("limit")) { try Browser(store) { $0.limit = 0 } }
    #expect(await store.count == 0)
  }
}
