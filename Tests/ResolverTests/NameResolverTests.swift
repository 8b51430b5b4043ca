// SPDX-License-Identifier: Apache-2.0
import Dispatch
import NIOCore
import NIOPosix
import Synchronization
import Testing

@testable import Resolver

/// A resolver of a test's own: what it answers is set, and it can be made to hang.
private final class FakeDNS: Sendable {
  private struct State {
    var addresses: [String: String] = [:]
    var isHanging = false
    var running = 0
    var most = 0
    var finished = 0
    var lookups: [String] = []
  }

  private let state = Mutex(State())
  private let gate = DispatchSemaphore(value: 0)

  subscript(name: String) -> String? {
    get { state.withLock { $0.addresses[name] } }
    set { state.withLock { $0.addresses[name] = newValue } }
  }

  var lookups: [String] { state.withLock { $0.lookups } }
  /// The most lookups at the same time.
  var most: Int { state.withLock { $0.most } }

  /// How many lookups have read their answer.
  var finished: Int { state.withLock { $0.finished } }

  func hang() { state.withLock { $0.isHanging = true } }

  /// Lets all go on that hang.
  func release() {
    let count = state.withLock { state in
      state.isHanging = false
      return state.running
    }
    for _ in 0..<count { gate.signal() }
  }

  func lookUp(_ name: String) -> Result<[SocketAddress], ResolveError> {
    let isHanging = state.withLock { state in
      state.lookups.append(name)
      state.running += 1
      state.most = max(state.most, state.running)
      return state.isHanging
    }
    if isHanging { gate.wait() }
    return state.withLock { state in
      state.running -= 1
      state.finished += 1
      let found = state.addresses[name].flatMap { try? SocketAddress(ipAddress: $0, port: 0) }
      return found.map { .success([$0]) }
        ?? .failure(ResolveError(name: name, reason: "no such name"))
    }
  }
}

@Suite("Resolving names")
struct NameResolverTests {
  private static let loop: any EventLoop = MultiThreadedEventLoopGroup.singleton.next()

  private static func make(
    _ dns: FakeDNS, note: @escaping @Sendable (ResolverNote) -> Void = { _ in }
  ) -> NameResolver {
    NameResolver(timeoutMilliseconds: 20, lookUp: { dns.lookUp($0) }, note: note)
  }

  private static func ask(
    _ names: NameResolver, _ name: String, limitMilliseconds: Int64 = 20_000
  ) async throws -> [String] {
    try await names.addresses(
      of: name, port: 6379, on: loop, limitMilliseconds: limitMilliseconds
    ).get().map { "\($0.ipAddress ?? ""):\($0.port ?? 0)" }
  }

  /// The limit only keeps a broken resolver from hanging the run.
  private static func eventually(
    sourceLocation: SourceLocation = #_sourceLocation, _ condition: () async throws -> Bool
  ) async throws {
    for _ in 0..<60_000 {
      if try await condition() { return }
      try await Task.sleep(for: .milliseconds(1))
    }
    Issue.record("the condition never held", sourceLocation: sourceLocation)
  }

  @Test("The last good address is used while lookups fail or hang, until one succeeds")
  func lastGood() async throws {
    let dns = FakeDNS()
    let names = Self.make(dns)
    await #expect(throws: ResolveError(name: "a", reason: "no such name")) {
      try await Self.ask(names, "a")
    }
    dns["a"] = "192.0.2.1"
    #expect(try await Self.ask(names, "a") == ["192.0.2.1:6379"])
    dns["a"] = nil
    #expect(try await Self.ask(names, "a") == ["192.0.2.1:6379"])
    dns.hang()
    #expect(try await Self.ask(names, "a") == ["192.0.2.1:6379"])
    #expect(try await Self.ask(names, "a") == ["192.0.2.1:6379"])
    dns["a"] = "192.0.2.2"
    dns.release()
    try await Self.eventually { try await Self.ask(names, "a") == ["192.0.2.2:6379"] }
    // On a busy machine, the last lookup may itself be overdue for a moment.
    try await Self.eventually { names.trouble(with: "a") == nil }
  }

  @Test("An unknown name whose lookup hangs fails within the limit, and says so")
  func hanging() async throws {
    let dns = FakeDNS()
    dns.hang()
    defer { dns.release() }
    let names = Self.make(dns)
    await #expect(throws: ResolveError(name: "a", reason: "the lookup timed out")) {
      try await Self.ask(names, "a", limitMilliseconds: 30)
    }
  }

  @Test("A hanging resolver uses a bounded number of threads and one lookup per name")
  func bounded() async throws {
    let dns = FakeDNS()
    dns["kept"] = "192.0.2.9"
    let names = Self.make(dns)
    _ = try await Self.ask(names, "kept")
    dns.hang()
    for _ in 0..<5 {
      for number in 0..<40 {
        _ = try? await Self.ask(names, "name\(number)", limitMilliseconds: 1)
        // Whoever needs one that is known has it.
        #expect(try await Self.ask(names, "kept") == ["192.0.2.9:6379"])
      }
    }
    #expect(dns.most <= 8)
    let lookups = dns.lookups.dropFirst()
    #expect(Set(lookups).count == lookups.count)
    // All end, those that waited for a thread too.
    try await Self.eventually {
      dns.release()
      return dns.lookups.count >= 42
    }
    dns.release()
  }

  @Test("Prefetched names still resolve after DNS fails")
  func ahead() async throws {
    let dns = FakeDNS()
    dns["replica"] = "192.0.2.7"
    let names = Self.make(dns)
    names.lookAhead(["replica"])
    try await Self.eventually { dns.finished == 1 }
    #expect(dns.lookups == ["replica"])
    dns["replica"] = nil
    #expect(try await Self.ask(names, "replica") == ["192.0.2.7:6379"])
  }

  @Test("The system resolver finds localhost and explains an unknown name")
  func system() throws {
    let localhost = try SystemLookUp.addresses(of: "localhost").get()
    #expect(localhost.contains { ["127.0.0.1", "::1"].contains($0.ipAddress) })
    #expect(throws: ResolveError.self) {
      try SystemLookUp.addresses(of: "no.such.name.invalid").get()
    }
    guard case .failure(let error) = SystemLookUp.addresses(of: "no.such.name.invalid") else {
      return
    }
    #expect("\(error)".hasPrefix("cannot resolve no.such.name.invalid: ") && error.reason.count > 5)
  }

  @Test("NIO's bootstrap connects through it, and says why it cannot")
  func bootstrap() async throws {
    let server = try await ServerBootstrap(group: Self.loop).bind(host: "127.0.0.1", port: 0).get()
    let port = try #require(server.localAddress?.port)
    let dns = FakeDNS()
    dns["server"] = "127.0.0.1"
    let names = Self.make(dns)
    func connect(_ name: String) async throws -> any Channel {
      try await ClientBootstrap(group: Self.loop).connectTimeout(.seconds(20)).resolver(
        BootstrapResolver(
          names, host: name, port: port, on: Self.loop, connectTimeoutMilliseconds: 20_000)
      ).connect(host: name, port: port).get()
    }
    let client = try await connect("server")
    #expect(client.remoteAddress?.port == port)
    #expect(dns.lookups == ["server"])
    try await client.close()
    do {
      _ = try await connect("nobody")
      Issue.record("connected to nobody")
    } catch let error as NIOConnectionError {
      #expect(error.resolveError?.description == "cannot resolve nobody: no such name")
    }
    try await server.close()
  }
}
