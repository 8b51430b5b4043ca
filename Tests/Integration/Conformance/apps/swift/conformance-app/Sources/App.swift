// SPDX-License-Identifier: Apache-2.0
import Foundation
import HoldfastClient
import HoldfastHummingbird
import Hummingbird

/// The app that the conformance suite drives. Its README describes the variables and steps.
@main struct App {
  static func main() async throws {
    let sessions = try makeManager()
    let router = Router(context: HoldfastRequestContext.self)
    router.get("/ready") { _, _ in "ready" }
    // Not part of the suite's protocol: `test` uses the routes /bytes, /unnamed and /public.
    router.group("/bytes")
      .add(middleware: HoldfastSessionMiddleware(sessions.store, cookie: sessions.settings.cookie))
      .get { _, _ -> String in
        guard let scope = RequestScope.current else { throw HTTPError(.internalServerError) }
        try await scope.regenerate(SessionOptions(user: "ann"))
        throw HTTPError(.forbidden)
      }
    router.group("/unnamed")
      .add(
        middleware: HoldfastSessionMiddleware(HoldfastClient(), cookie: sessions.settings.cookie)
      )
      .get { _, _ in "unreachable" }
    router.add(middleware: WebSessionMiddleware(sessions))
    router.get("/public") { _, _ -> Response in
      try await WebSession.current.login("ann")
      return Response(status: .ok, headers: [.cacheControl: "Public, max-age=60, s-maxage=600"])
    }
    let routes: [String: WebSession.LockPolicy?] = [
      "/do": nil, "/page": nil, "/listed": nil, "/unlocked": .skip,
      "/patient": .lock(wait: .seconds(20)),
    ]
    for (path, policy) in routes {
      let group = router.group(RouterPath(path))
      if let policy { group.add(middleware: SessionLockMiddleware(policy)) }
      group.get { request, _ in
        try await Steps(sessions: sessions)
          .respond(to: request.uri.queryParameters.require("steps"))
      }
    }
    let address = BindAddress.hostname("127.0.0.1", port: number("PORT") ?? 8080)
    try await Application(router: router, configuration: .init(address: address)).runService()
  }

  static func variable(_ name: String) -> String? {
    ProcessInfo.processInfo.environment["APP_" + name]
  }

  private static func number(_ name: String) -> Int? { variable(name).flatMap { Int($0) } }

  private static func makeManager() throws -> WebSessionManager {
    var configuration = HoldfastClient.Configuration()
    configuration.password = variable("PASSWORD")
    configuration.namespace = variable("NAMESPACE") ?? "-"
    if number("PROTOCOL") == 2 { configuration.protocolVersion = .resp2 }
    if let seconds = number("TIMEOUT") { configuration.replyTimeout = .seconds(seconds) }

    var settings = WebSessionSettings()
    settings.idleTimeout = number("IDLE").map { .seconds($0) }
    if let lock = number("LOCK") { settings.locksSessions = lock == 1 }
    (settings.lockPaths, settings.lastWriteWins) = (["/listed"], ["free"])
    settings.lockWait = number("LOCK_WAIT").map { .seconds($0) }
    settings.limit = number("LIMIT")
    if variable("LIMIT_POLICY") == "reject" { settings.limitPolicy = .reject }
    if variable("BIND") == "enforce" { settings.binding = .enforce }
    return try WebSessionManager(
      url: variable("URL") ?? configuration.path, configuration: configuration, settings: settings)
  }
}
