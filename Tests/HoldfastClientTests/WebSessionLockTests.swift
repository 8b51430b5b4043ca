// SPDX-License-Identifier: Apache-2.0
import HoldfastClientCodable
import RedisLab
import TestSupport
import Testing

@testable import HoldfastClient

/// The lock policy's cases that the conformance suite cannot reach over HTTP.
@Suite(.realTime) struct WebSessionLockTests {
  private func visitor(_ store: any WebSessionStore, locks: Bool) async throws -> Browser {
    var browser = try Browser(store) { ($0.locksSessions, $0.lockWait) = (locks, .zero) }
    try await browser.request { try await $0.setValue(0, forKey: "cart") }
    return browser
  }

  @Test(arguments: Backend.allCases)
  func aRouteCanEnableLockingWhenTheAppDisablesIt(_ backend: Backend) async throws {
    try await backend.with { store in
      let browser = try await visitor(store, locks: false)
      let (holder, other) = (browser.session(), browser.session())
      for session in [holder, other] { try await session.setLockPolicy(.lock()) }
      try await holder.run {
        _ = try await holder.keys()
        let error = await #expect(throws: HoldfastError.self) { try await other.keys() }
        #expect(error?.word == "LOCKBUSY")
        #expect(try await browser.session().keys() == ["cart"])
        await #expect(throws: WebSessionError.alreadyRead) { try await holder.setLockPolicy(.skip) }
      }
    }
  }

  @Test(arguments: Backend.allCases, [true, false])
  func anOverwriteIsRefusedAndLoggedUnlessTheAppOptsOut(_ backend: Backend, locks: Bool)
    async throws
  {
    try await backend.with { store in
      var browser = try await visitor(store, locks: locks)
      let (late, unrelated) = (browser.session(), browser.session())
      for (session, key) in [(late, "cart"), (unrelated, "theme")] {
        try await session.setLockPolicy(.skip)
        try await session.setValue(1, forKey: key)
      }
      try await browser.request { try await $0.setValue(2, forKey: "cart") }
      try await unrelated.run {}
      #expect(browser.log.all.isEmpty)
      let isSaved = (try? await late.run {}) != nil
      #expect(isSaved != locks && browser.log.all.count == (locks ? 1 : 0))
      #expect(try await browser.storedText() == #"{"cart":\#(locks ? 2 : 1),"theme":1}"#)
    }
  }

  @Test(arguments: Backend.allCases, [true, false])
  func anEqualNumberFailsUnlessTheAppOptsOut(_ backend: Backend, locks: Bool) async throws {
    try await backend.with { store in
      var browser = try await visitor(store, locks: locks)
      let late = browser.session()
      try await late.setLockPolicy(.skip)
      try await late.setValue(1, forKey: "cart")
      try await browser.request { try await $0.setValue(1, forKey: "cart") }
      let isSaved = (try? await late.run {}) != nil
      #expect(isSaved != locks && browser.log.all.count == (locks ? 1 : 0))
    }
  }

  @Test func aLockedSaveSucceedsAfterTwoLostReplies() async throws {
    try await withClient { _, daemon in
      let relay = try Relay(to: .unix(daemon.socketPath))
      defer { relay.stop() }
      var configuration = HoldfastClient.Configuration()
      configuration.namespace = "shop"
      try configuration.setURL("redis://\(relay.endpoint)")
      let client = HoldfastClient(configuration)
      var browser = try await visitor(client, locks: true)
      let cuts = Lines()
      relay.beforeCut = {
        cuts.add("cut")
        if cuts.all.count == 1 { relay.mode = .cutReply(containing: "SESSION.SET") }
      }
      relay.mode = .cutReply(containing: "SESSION.SET")
      await #expect(throws: Never.self) {
        try await browser.request { try await $0.setValue(1, forKey: "cart") }
      }
      #expect(cuts.all.count == 2)
      #expect(try await browser.storedText() == #"{"cart":1}"#)
      await client.close()
    }
  }
}
