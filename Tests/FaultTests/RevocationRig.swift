// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

/// A connection to a daemon and a direct one to its master, both on the sessions' database.
struct RevocationRig: Sendable {
  let app: LabClient
  let redis: LabClient

  init(_ lab: Topology, _ daemon: Daemon) async throws {
    try await daemon.waitUntilServing(lab.initialMaster)
    app = try await daemon.connect()
    redis = try await LabClient.connect(lab.initialMaster.endpoint)
    try await ask("SELECT 1")
    try await direct("SELECT 1")
  }

  /// Sends a command, with its arguments separated by spaces, to the daemon.
  @discardableResult
  func ask(_ line: String) async throws -> RESPValue { try await Self.send(line, to: app) }

  /// Sends a command to Redis.
  @discardableResult
  func direct(_ line: String) async throws -> RESPValue { try await Self.send(line, to: redis) }

  private static func send(_ line: String, to client: LabClient) async throws -> RESPValue {
    try await client.command(
      line.split(separator: " ").map(String.init), timeoutMilliseconds: 60_000)
  }

  func create(_ options: String = "") async throws -> (id: String, handle: String) {
    let fields = try #require(try await ask("SESSION.CREATE data \(options)").elements)
    return (try #require(fields.first?.text), try #require(fields.last?.text))
  }

  func attach(_ key: String, to user: String) async throws {
    try await direct("SETEX \(key) 600 data")
    #expect(try await ask("SESSION.ATTACH \(user) \(key) IP 192.0.2.1") == .simple("OK"))
  }

  /// Returns `confirmed` or `pending`.
  func revoke(_ line: String) async throws -> String? { try await ask(line).elements?.last?.text }

  func isLive(_ id: String) async throws -> Bool {
    let reply = try await ask("SESSION.GET \(id)")
    #expect(reply.errorWord == nil)
    return reply != .null
  }

  func exists(_ key: String) async throws -> Bool {
    try await direct("EXISTS \(key)") == .integer(1)
  }

  /// Copies the sessions' database to database 2.
  func snapshot() async throws {
    let script = """
      redis.call('SELECT', 2) redis.call('FLUSHDB') redis.call('SELECT', 1)
      for _, key in ipairs(redis.call('KEYS', '*')) do redis.call('COPY', key, key, 'DB', 2) end
      """
    #expect(try await redis.command(["EVAL", script, "0"], timeoutMilliseconds: 60_000) == .null)
  }

  /// Undoes all writes since the snapshot, like a failover to a replica that lacks them.
  func rollBack() async throws { try await direct("SWAPDB 1 2") }
}
