// SPDX-License-Identifier: Apache-2.0
import HoldfastClientCodable
import Synchronization
import Testing

@testable import HoldfastClient

/// The stores on which `WebSession` must behave alike.
enum Backend: CaseIterable {
  case memory, resp2, resp3

  func with(_ body: @Sendable (any WebSessionStore) async throws -> Void) async throws {
    guard self != .memory else { return try await body(InMemorySessions()) }
    try await withClient { client, _ in
      var configuration = client.configuration
      configuration.protocolVersion = self == .resp2 ? .resp2 : .resp3
      // On a busy machine, many concurrent requests outlast the default.
      configuration.replyTimeout = .seconds(120)
      let other = HoldfastClient(configuration)
      do {
        try await body(other)
      } catch {
        await other.close()
        throw error
      }
      await other.close()
    }
  }
}

/// Collects lines from concurrent tasks.
final class Lines: Sendable {
  private let lines = Mutex<[String]>([])

  var all: [String] { lines.withLock { $0 } }

  func add(_ line: String) { lines.withLock { $0.append(line) } }
}

/// Sends requests to an app and keeps the session cookie.
struct Browser: Sendable {
  let manager: WebSessionManager
  let log = Lines()
  var id: SessionID?
  var address: String? = "192.0.2.1"
  /// The `Set-Cookie` values of the last response.
  var headers: [String] = []

  init(_ store: any WebSessionStore, _ change: (inout WebSessionSettings) throws -> Void = { _ in })
    throws
  {
    var settings = WebSessionSettings()
    try change(&settings)
    manager = try WebSessionManager(store: store, settings: settings)
  }

  func session() -> WebSession {
    WebSession(
      manager, cookieHeaders: id.map { ["session=\($0.text)"] } ?? [], address: address,
      userAgent: "Test \"1\"\n", log: log.add)
  }

  @discardableResult
  mutating func request<Result>(_ handler: (WebSession) async throws -> Result) async throws
    -> Result
  {
    let session = session()
    let result = try await session.run { try await handler(WebSession.current) }
    headers = await session.setCookieHeaders
    if headers.contains(where: { $0.hasPrefix("session=") }) {
      id = manager.settings.cookie.id(in: headers)
    }
    return result
  }

  /// Reads the stored data without a `WebSession`.
  func storedText() async throws -> String? {
    try await manager.store.get(#require(id), address: address, isTouching: false)
      .map { String(decoding: $0.data, as: UTF8.self) }
  }
}
