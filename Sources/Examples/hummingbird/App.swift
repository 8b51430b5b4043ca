// SPDX-License-Identifier: Apache-2.0
import Foundation
import HoldfastClient
import HoldfastClientCodable
import HoldfastHummingbird
import HoldfastObservability
import Hummingbird
import Logging

@main struct App {
  static func main() async throws {
    let environment = ProcessInfo.processInfo.environment
    var logger = Logger(label: "app")
    logger.logLevel = .debug
    var configuration = HoldfastClient.Configuration()
    configuration.namespace = "example"
    configuration.observers = [.log(to: logger), .metrics, .tracing]
    var settings = WebSessionSettings()
    // This example has no TLS. A real app keeps the cookie secure.
    settings.cookie = try SessionCookie(maxAgeSeconds: 7200, isSecure: false)
    let sessions = try WebSessionManager(
      url: environment["HOLDFAST_SOCKET"] ?? configuration.path, configuration: configuration,
      settings: settings)

    let router = Router(context: HoldfastRequestContext.self)
    router.add(middleware: WebSessionMiddleware(sessions))
    router.get("/") { _, _ -> String in
      let session = try WebSession.current
      let visits = try await (session.value(Int.self, forKey: "visits") ?? 0) + 1
      try await session.setValue(visits, forKey: "visits")
      return "\(try await session.user() ?? "anonymous"), visit \(visits)\n"
    }
    // A real app checks a password first.
    router.post("/login") { request, _ -> String in
      let user = try request.uri.queryParameters.require("user")
      try await WebSession.current.login(user)
      return "welcome, \(user)\n"
    }
    router.get("/devices") { _, _ in try await WebSession.current.devices() }
    router.post("/logout") { _, _ -> String in
      try await WebSession.current.logout()
      return "goodbye\n"
    }

    let port = environment["PORT"].flatMap { Int($0) } ?? 8080
    let app = Application(
      router: router, configuration: .init(address: .hostname("127.0.0.1", port: port)))
    try await app.runService()
    await sessions.close()
  }
}
