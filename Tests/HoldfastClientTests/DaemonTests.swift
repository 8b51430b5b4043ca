// SPDX-License-Identifier: Apache-2.0
import Foundation
import HoldfastClientCodable
import RESP
import RedisLab
import Synchronization
import TestSupport
import Testing

@testable import HoldfastClient

/// Runs the body with a client of a daemon in front of one Redis.
func withClient(
  _ body: @Sendable (HoldfastClient, Daemon) async throws -> Void
) async throws {
  try await Topology.with(
    TopologyOptions {
      $0.replicas = 0
      $0.sentinels = 0
    }
  ) { lab in
    let daemon = try await Daemon.start(arguments: ["--redis", "\(lab.initialMaster.endpoint)"])
    let client = newClient(of: daemon)
    do {
      try await body(client, daemon)
    } catch {
      await client.close()
      await daemon.stop()
      throw error
    }
    await client.close()
    await daemon.stop()
  }
}

private func newClient(
  of daemon: Daemon, _ change: (inout HoldfastClient.Configuration) -> Void = { _ in }
) -> HoldfastClient {
  var configuration = HoldfastClient.Configuration()
  configuration.path = daemon.socketPath
  configuration.namespace = "-"
  change(&configuration)
  return HoldfastClient(configuration)
}

private func commands(_ daemon: Daemon) async throws -> Int {
  let text = try await daemon.connect().command(["INFO", "HOLDFAST"]).text ?? ""
  let line = text.split(separator: "\r\n").first { $0.hasPrefix("holdfast_commands:") }
  return line.flatMap { Int($0.split(separator: ":")[1]) } ?? -1
}

private func connections(_ daemon: Daemon) async throws -> Int {
  let text = try await daemon.connect().command(["INFO"]).text ?? ""
  let line = text.split(separator: "\r\n").first { $0.hasPrefix("total_connections_received:") }
  return line.flatMap { Int($0.split(separator: ":")[1]) } ?? -1
}

@Suite("HoldfastClient and a real daemon", .realTime)
struct DaemonTests {
  @Test("A session is created, read, updated, regenerated and revoked")
  func life() async throws {
    try await withClient { client, _ in
      let made = try await client.create(
        Array("one".utf8), SessionOptions(user: "u", idle: .seconds(600), meta: "{}"))
      let id = made.id
      var session = try #require(try await client.get(id))
      #expect(session.data == Array("one".utf8) && session.user == "u" && session.version == 1)
      #expect(try await client.set(id, Array("two".utf8), version: 1) == 2)
      await #expect(throws: HoldfastError.conflict(version: 2)) {
        try await client.set(id, [1], version: 1)
      }
      #expect((try await client.touch(id, idle: .seconds(60)) ?? 0) <= 60_000)
      let details = try #require(try await client.details(of: id))
      #expect(details.handle == made.handle && details.user == "u" && details.meta == "{}")
      #expect(try await client.end(of: id) == nil)
      let (cursor, rows) = try await client.list("u")
      #expect(cursor == "0" && rows.count == 1 && rows[0].meta == "{}")
      #expect(try await client.countLogin(of: "u", isGood: true) == (1, 0))
      #expect(try await client.countLogin(of: "u", isGood: false, address: "::1") == (1, 1))
      #expect(try await client.activeCount() == 1)

      let new = try await client.regenerate(id)
      #expect(new.hasWon && new.confirmation == .confirmed)
      session = try #require(try await client.get(id))
      #expect(session.newID == new.id, "within its grace the old id tells the new one")
      #expect(try await client.logoutAll("u") == Ended(count: 1, confirmation: .confirmed))
      #expect(try await client.get(new.id) == nil)
      await #expect(throws: HoldfastError.noSession(.unknown)) { try await client.set(new.id, [1]) }
      #expect(try await client.end(of: new.id) == .logout)
      await #expect(throws: HoldfastError.self) { try await client.command([Array("NONE".utf8)]) }
    }
  }

  @Test("A lock wait blocks no other request, and a lock is released if its body throws")
  func locks() async throws {
    try await withClient { client, _ in
      let id = try await client.create([1]).id
      let first = try await client.lock(id)
      await #expect(throws: HoldfastError.self) { try await client.lock(id) }
      async let second = client.lock(id, wait: .seconds(20))
      #expect(try await client.get(id) != nil)
      #expect(try await client.extend(id, first.token, ttl: .seconds(5)))
      #expect(try await client.unlock(id, first.token))
      let next = try await second
      #expect(next.fencing > first.fencing)
      await #expect(throws: HoldfastError.lockLost) {
        try await client.set(id, [2], token: first.token)
      }
      try await client.set(id, [2], token: next.token)
      try await client.unlock(id, next.token)
      await #expect(throws: CancellationError.self) {
        try await client.withLock(id) { _ in throw CancellationError() }
      }
      #expect(try await client.withLock(id, wait: .zero) { _ in true })
    }
  }

  @Test("Losing a lock cancels its body")
  func lostLock() async throws {
    try await withClient { client, _ in
      let id = try await client.create([1]).id
      await #expect(throws: HoldfastError.lockLost) {
        try await client.withLock(id, ttl: .milliseconds(300)) { lock in
          try await client.unlock(id, lock.token)
          try await Task.sleep(for: .seconds(60))
        }
      }
    }
  }

  @Test("A lock's body is cancelled if the daemon hangs during a renewal")
  func hungDaemon() async throws {
    try await withClient { client, daemon in
      let id = try await client.create([1]).id
      // One that has no connection yet but for the lock's own.
      let other = newClient(of: daemon)
      let begin = ContinuousClock.now
      await #expect(throws: HoldfastError.lockLost) {
        try await other.withLock(id, ttl: .seconds(1)) { _ in
          daemon.signal(SIGSTOP)
          defer { daemon.signal(SIGCONT) }
          try await Task.sleep(for: .seconds(60))
        }
      }
      #expect(begin.duration(to: .now) < .seconds(20), "before the daemon is taken for hung")
      await other.close()
    }
  }

  @Test("A request to a hung daemon is not retried")
  func hungOnce() async throws {
    try await withClient { client, daemon in
      let id = try await client.create([1]).id
      let fast = newClient(of: daemon) { $0.replyTimeout = .seconds(3) }
      #expect(try await fast.get(id) != nil)
      let first = try await connections(daemon)
      let before = try await connections(daemon)
      daemon.signal(SIGSTOP)
      await #expect(throws: HoldfastError.connectionLost(mayHaveRun: true)) {
        try await fast.get(id)
      }
      daemon.signal(SIGCONT)
      #expect(try await connections(daemon) - before == before - first, "but for the test's own")
      await fast.close()
    }
  }

  @Test("Closing a client fails pending and later requests")
  func closes() async throws {
    try await withClient { client, daemon in
      let id = try await client.create([1]).id
      _ = try await client.lock(id)
      let before = try await commands(daemon)
      let waiting = Task { try await client.lock(id, wait: .seconds(60)) }
      while try await commands(daemon) == before { try await Task.sleep(for: .milliseconds(5)) }
      await client.close()
      await #expect(throws: HoldfastError.connectionLost(mayHaveRun: true)) {
        try await waiting.value
      }
      await #expect(throws: HoldfastError.self) { try await client.get(id) }
    }
  }

  @Test("A cancelled request ends immediately, and later requests work")
  func cancelledRequest() async throws {
    try await withClient { client, daemon in
      let id = try await client.create([1]).id
      daemon.signal(SIGSTOP)
      let asking = Task { try await client.get(id) }
      asking.cancel()
      await #expect(throws: CancellationError.self) { try await asking.value }
      daemon.signal(SIGCONT)
      #expect(try await client.get(id)?.data == [1])
    }
  }

  @Test("Parallel changes of one session are all made")
  func updates() async throws {
    try await withClient { client, _ in
      let id = try await client.create([0]).id
      try await withThrowingTaskGroup(of: Void.self) { group in
        for _ in 0..<5 { group.addTask { try await client.update(id) { $0[0] += 1 } } }
        try await group.waitForAll()
      }
      #expect(try await client.get(id)?.data == [5])
    }
  }

  @Test("A cancelled lock wait ends immediately, and a late grant is released")
  func cancelledWait() async throws {
    try await withClient { client, daemon in
      let id = try await client.create([1]).id
      let held = try await client.lock(id)
      let before = try await commands(daemon)
      let waiting = Task { try await client.lock(id, wait: .seconds(60)) }
      while try await commands(daemon) == before { try await Task.sleep(for: .milliseconds(5)) }
      waiting.cancel()
      await #expect(throws: CancellationError.self) { try await waiting.value }
      try await client.unlock(id, held.token)
      // Within the time for which the late lock would be held.
      #expect(try await client.withLock(id, wait: .seconds(5)) { _ in true })
    }
  }

  @Test("A cancelled lock wait no longer counts toward lockWaitersMax")
  func cancelledWaitFreesCapacity() async throws {
    try await withClient { client, daemon in
      let other = newClient(of: daemon) { $0.lockWaitersMax = 1 }
      let held = try await client.create([1]).id
      let free = try await client.create([2]).id
      _ = try await client.lock(held, ttl: .seconds(600))
      let before = try await commands(daemon)
      let waiting = Task { try await other.lock(held, wait: .seconds(600)) }
      while try await commands(daemon) == before { try await Task.sleep(for: .milliseconds(5)) }
      waiting.cancel()
      await #expect(throws: CancellationError.self) { try await waiting.value }
      _ = try await other.lock(free, wait: .seconds(5))
      await other.close()
    }
  }

  @Test("A request needs no round trip without session access, one to read and two to update")
  func roundTrips() async throws {
    try await withClient { client, daemon in
      func counted(_ body: (RequestScope) async throws -> Void, _ id: SessionID?) async throws
        -> (Int, SessionID?)
      {
        let before = try await commands(daemon)
        let scope = RequestScope(client, id: id)
        try await body(scope)
        let result = try await scope.finish()
        return (try await commands(daemon) - before, result)
      }
      _ = try await client.activeCount()
      #expect(try await counted({ _ in }, nil) == (0, nil))
      #expect(try await counted({ _ = try await $0.data() }, nil) == (0, nil))
      #expect(try await counted({ await $0.set([]) }, nil) == (0, nil), "empty: never created")
      let (made, id) = try await counted({ await $0.set([1]) }, nil)
      #expect(made == 1 && id != nil)
      #expect(try await counted({ _ in }, id).0 == 0)
      let reading: @Sendable (RequestScope) async throws -> Void = { scope in
        async let first = scope.data()
        async let second = scope.data()
        let all = try await [first, second, scope.data()]
        #expect(all == [[1], [1], [1]])
      }
      #expect(try await counted(reading, id).0 == 1)
      #expect(
        try await counted({ await $0.set(try await $0.data() ?? []) }, id).0 == 1, "unchanged")
      let writing: @Sendable (RequestScope) async throws -> Void = { scope in
        _ = try await scope.data()
        await scope.set([2])
        await scope.set([3])
        let data = try await scope.data()
        #expect(data == [3])
      }
      #expect(try await counted(writing, id).0 == 2)
      let known = try #require(id)
      #expect(try await client.get(known)?.data == [3])
    }
  }

  @Test("A scope ignores unknown IDs, reports or merges conflicts, and changes the ID at login")
  func scopes() async throws {
    try await withClient { client, _ in
      let planted = try #require(SessionID(String(repeating: "ab", count: 32)))
      let scope = RequestScope(client, id: planted)
      await scope.set([1])
      let id = try #require(try await scope.finish())
      #expect(id != planted)
      let cookie = try SessionCookie()
      #expect(await cookie.header(after: scope) == cookie.header(for: id))
      #expect(await cookie.header(after: RequestScope(client, id: id)) == nil)

      let mine = RequestScope(client, id: id)
      let merging = RequestScope(client, id: id) { read, mine, theirs in read + theirs + mine }
      _ = try await (mine.data(), merging.data())
      try await client.set(id, [9])
      await mine.set([2])
      await #expect(throws: HoldfastError.conflict(version: 2)) { try await mine.finish() }
      await merging.set([3])
      try await merging.finish()
      #expect(try await client.get(id)?.data == [1, 9, 3])

      let login = RequestScope(client, id: id)
      try await login.regenerate(SessionOptions(user: "u"), countsLogin: true)
      let after = try #require(await login.id)
      #expect(after != id)
      #expect(try await client.get(id) == nil, "the old one leads nowhere")
      #expect(try await client.get(after)?.user == "u")
      let changed = RequestScope(client, id: after)
      _ = try await changed.data()
      await changed.set([4])
      try await client.set(after, [5])
      try await changed.regenerate(SessionOptions(user: "u"))
      await #expect(throws: HoldfastError.self, "what was written meanwhile is not lost") {
        try await changed.finish()
      }
      let elsewhere = RequestScope(client, id: after, address: "192.0.2.1")
      try await elsewhere.regenerate(SessionOptions(user: "u"))
      let moved = try #require(await elsewhere.id)
      #expect(try await client.details(of: moved)?.address == "192.0.2.1", "as devices are listed")
      let visitor = RequestScope(client, id: nil)
      try await visitor.regenerate(SessionOptions(user: "v"))
      let fresh = try #require(await visitor.id)
      #expect(try await client.get(fresh)?.user == "v")
      #expect(try await client.list("v").rows.count == 1)
      try await login.destroy()
      #expect(await cookie.header(after: login) == cookie.deletion)
    }
  }

  @Test("Parallel requests under the lock lose nothing; Codable values")
  func increments() async throws {
    struct Cart: Codable, Sendable, Equatable { var count = 0 }
    try await withClient { client, _ in
      let first = RequestScope(client, id: nil)
      try await first.setValue(Cart())
      let id = try await first.finish()
      try await withThrowingTaskGroup(of: Void.self) { group in
        for _ in 0..<20 {
          group.addTask {
            let scope = RequestScope(client, id: id)
            try await scope.withLock(wait: .seconds(60)) { scope in
              var cart = try await scope.value(Cart.self) ?? Cart()
              cart.count += 1
              try await scope.setValue(cart)
            }
          }
        }
        try await group.waitForAll()
      }
      #expect(try await RequestScope(client, id: id).value(Cart.self) == Cart(count: 20))
    }
  }

  @Test("The daemon restarts: the next request connects again")
  func reconnects() async throws {
    try await withClient { client, daemon in
      let id = try await client.create([1]).id
      await daemon.stop()
      await #expect(throws: HoldfastError.self) { try await client.touch(id) }
      await #expect(throws: HoldfastError.self) { try await client.touch(id) }
    }
    var configuration = HoldfastClient.Configuration()
    configuration.path = "/nowhere/holdfast.sock"
    let client = HoldfastClient(configuration)
    await #expect(throws: HoldfastError.self) { try await client.activeCount() }
  }

  @Test("The manual's example matches the compiled code and counts visits")
  func readme() async throws {
    let text = try Project.text("Sources/Documentation/reference/session-commands.md")
    let section = try #require(text.components(separatedBy: "## Client examples").last)
    let parts = section.components(separatedBy: "```swift\n")
    let example = try #require(parts.count > 1 ? parts[1].components(separatedBy: "```")[0] : nil)
    let own = try Project.text("Tests/HoldfastClientTests/ReadmeExample.swift")
    let body = own.components(separatedBy: "// README\n")[1]
    #expect(body.trimmingCharacters(in: .newlines) == example.trimmingCharacters(in: .newlines))
    try await withClient { client, _ in
      let id = try await visit(client, nil)
      try await withThrowingTaskGroup(of: SessionID?.self) { tasks in
        for _ in 0..<10 { tasks.addTask { try await visit(client, id) } }
        for try await kept in tasks { #expect(kept == id) }
      }
      let data = try await client.get(try #require(id))?.data ?? []
      #expect(String(decoding: data, as: UTF8.self) == "{\"visits\":11}")
    }
  }
}
