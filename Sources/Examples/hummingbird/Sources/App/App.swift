// SPDX-License-Identifier: Apache-2.0
import Foundation
import HoldfastClient
import HoldfastClientCodable
import HoldfastHummingbird
import HoldfastObservability
import Hummingbird
import Logging

struct Visitor: Codable, Sendable {
  var visits = 0
}

@main struct App {
  static func main() async throws {
    let environment = ProcessInfo.processInfo.environment
    var logger = Logger(label: "app")
    logger.logLevel = .debug
    var configuration = HoldfastClient.Configuration()
    configuration.path = environment["HOLDFAST_SOCKET"] ?? configuration.path
    configuration.observers = [.log(to: logger), .metrics, .tracing]
    let holdfast = HoldfastClient(configuration)

    let router = Router()
    // isSecure is false for this example alone, which has no TLS.
    router.add(
      middleware: HoldfastSessionMiddleware(
        holdfast, cookie: try SessionCookie(maxAgeSeconds: 7200, isSecure: false),
        merge: RequestScope.mergingJSONKeys))

    router.get("/") { _, _ -> String in
      let session = try current()
      var visitor = try await session.value(Visitor.self) ?? Visitor()
      visitor.visits += 1
      try await session.setValue(visitor)
      return "\(try await session.session()?.user ?? "nobody"), visit \(visitor.visits)\n"
    }
    // An app checks a password first.
    router.post("/login") { request, _ -> String in
      let user = request.uri.queryParameters["user"].map { String($0) } ?? "ann"
      try await current().regenerate(SessionOptions(user: user), countsLogin: true)
      return "welcome, \(user)\n"
    }
    router.post("/logout") { _, _ -> String in
      try await current().destroy()
      return "goodbye\n"
    }

    let port = environment["PORT"].flatMap { Int($0) } ?? 8080
    let app = Application(
      router: router, configuration: .init(address: .hostname("127.0.0.1", port: port)))
    try await app.runService()
    await holdfast.close()
  }

  /// The session of the request that is being answered.
  static func current() throws -> RequestScope {
    guard let session = RequestScope.current else { throw HTTPError(.internalServerError) }
    return session
  }
}
