// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import HoldfastClient

@Suite(.realTime, .timeLimit(.minutes(3))) struct RevocationEventTests {
  @Test(arguments: Backend.allCases)
  func waitingEndsOnlyForRevokedSessions(_ backend: Backend) async throws {
    try await backend.with { store in
      var (kept, revoked) = (try Browser(store), try Browser(store))
      try await kept.request { try await $0.login("ann") }
      try await revoked.request { try await $0.login("ann") }
      let ended = Lines()
      let waits = [("kept", kept.session()), ("revoked", revoked.session())].map { name, session in
        Task {
          try await session.waitUntilRevoked()
          ended.add(name)
        }
      }
      try await kept.request { try await $0.logoutOthers() }
      try await eventually("the first wait's end", within: 30_000) { !ended.all.isEmpty }
      #expect(ended.all == ["revoked"])
      try await kept.request { try await $0.logout() }
      try await eventually("the second wait's end", within: 30_000) { ended.all.count == 2 }
      for wait in waits { try await wait.value }
    }
  }

  @Test(arguments: Backend.allCases)
  func aSessionsStreamHasOnlyItsOwnEvents(_ backend: Backend) async throws {
    try await backend.with { store in
      var browser = try Browser(store)
      try await browser.request { try await $0.login("ann") }
      let id = try #require(browser.id)
      let session = try #require(try await store.details(of: id, address: nil))
      var all = browser.manager.revocations().makeAsyncIterator()
      for _ in 0..<(backend == .memory ? 1 : 2) { #expect(await all.next() == .missed) }
      var own = browser.manager.revocations(affecting: session).makeAsyncIterator()
      #expect(await own.next() == .missed)
      try await store.destroy(store.start([], SessionOptions()))
      try await store.destroy(id)
      #expect(await own.next() == .session(handle: session.handle, reason: .destroyed))
    }
  }

  @Test func aRestartIsReportedAsMissedEvents() async throws {
    try await withClient { client, daemon in
      var events = client.revocations().makeAsyncIterator()
      // The stream begins with one, and the subscription's confirmation adds the other.
      #expect(await events.next() == .missed)
      #expect(await events.next() == .missed)
      try await daemon.restart(isGraceful: false)
      #expect(await events.next() == .missed)
      try await client.logoutAll("ann", except: nil)
      #expect(await events.next() == .user("ann", except: nil))
    }
  }

  @Test func aSlowReaderLearnsOfDroppedEvents() async {
    let broadcast = RevocationBroadcast()
    let stream = broadcast.stream()
    for _ in 0..<2000 { broadcast.send(.all) }
    broadcast.finish()
    var events: [RevocationEvent] = []
    for await event in stream { events.append(event) }
    #expect(events.count == 1024 && events.last == .missed)
  }

  @Test func aReplacedIDBecomesUnknownAfterTenSeconds() {
    func reply(_ age: String) -> RESPValue {
      .error("NOSESSION regenerated: the session has a new ID\(age)")
    }
    for young in [reply(""), reply(" (9999 ms ago)")] {
      #expect(HoldfastClient.endingProtection(young) == young)
    }
    let old = HoldfastClient.endingProtection(reply(" (10000 ms ago)"))
    #expect(old == .error("NOSESSION unknown"))
  }
}
