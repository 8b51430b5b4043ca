// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

@testable import HoldfastClient

@Suite(.realTime, .timeLimit(.minutes(3))) struct NamespaceTests {
  @Test func noCookieLogoutOrEventCrossesBetweenApps() async throws {
    try await withClient { unnamed, _ in
      var configuration = unnamed.configuration
      configuration.namespace = "shop"
      let shop = HoldfastClient(configuration)
      var events = shop.revocations().makeAsyncIterator()
      for _ in 0..<2 { #expect(await events.next() == .missed) }
      var (customer, other) = (try Browser(shop), try Browser(unnamed))
      try await customer.request { try await $0.login("1") }
      try await other.request { try await $0.login("1") }
      let id = try #require(customer.id)
      #expect(try await unnamed.details(of: id, address: nil) == nil)
      try await other.request { try await $0.logoutOthers() }
      let session = try #require(try await shop.details(of: id, address: nil))
      try await customer.request { try await $0.logout() }
      #expect(await events.next() == .session(handle: session.handle, reason: .destroyed))
      await shop.close()
    }
  }

  @Test(arguments: ["a b", "-a", "shop@1", "ü"])
  func rejectsAnInvalidName(_ name: String) {
    var configuration = HoldfastClient.Configuration()
    configuration.namespace = name
    #expect(throws: WebSessionError.invalidNamespace) {
      try WebSessionManager(url: "memory://", configuration: configuration)
    }
  }

  @Test(arguments: [nil, ""] as [String?])
  func aManagerRequiresANamespace(_ name: String?) {
    var configuration = HoldfastClient.Configuration()
    configuration.namespace = name
    for url in ["memory://", "/missing.sock"] {
      #expect(throws: WebSessionError.missingNamespace) {
        try WebSessionManager(url: url, configuration: configuration)
      }
    }
    #expect(throws: WebSessionError.missingNamespace) {
      try WebSessionManager(store: HoldfastClient(configuration))
    }
  }

  @Test func aHyphenSelectsTheUnnamedNamespace() throws {
    var configuration = HoldfastClient.Configuration()
    configuration.namespace = "-"
    try configuration.validateNamespace()
    let command = [Array("SESSION.GET".utf8)]
    #expect(configuration.inNamespace(command) == command)
  }

  @Test(arguments: [false, true], [false, true])
  func aLoginRecordsWhetherTheAppHasRememberMeCookies(hasCookies: Bool, hasHook: Bool) throws {
    var settings = WebSessionSettings()
    if hasCookies { settings.rememberMeCookies = [settings.cookie] }
    if hasHook { settings.invalidateRememberMeTokens = { _ in } }
    let options = try settings.options(user: "ann", address: nil, userAgent: nil, lifetime: nil)
    #expect(options.meta == (hasCookies || hasHook ? #"{"remember_me":true}"# : "{}"))
  }

  @Test func warnsOnceAboutADatabaseNumber() throws {
    var configuration = HoldfastClient.Configuration()
    configuration.namespace = "shop"
    let manager = try WebSessionManager(url: "redis://127.0.0.1/3", configuration: configuration)
    let browser = try Browser(manager.store)
    for _ in 0..<2 { _ = browser.session() }
    #expect(browser.log.all.count { $0.contains("database number 3") } == 1)
  }
}
