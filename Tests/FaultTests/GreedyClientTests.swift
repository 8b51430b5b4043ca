// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import Testing

/// What one client, or one process, does to the memory of the daemon and to everybody else.
@Suite("Greedy clients", .faultTest(.cpuBound))
struct GreedyClientTests {
  enum Attack: String, CaseIterable, CustomTestStringConvertible {
    case unreadReplies = "24 clients ask for 60 MiB each, and read nothing"
    case hugeReply = "a reply of 300 MB, three times"
    case unfinishedRequests = "six clients send 60 MB of a request, and stop"
    case frozenMaster = "30 transactions of 20 MB each, while the master stands still"
    case nearlyReadReplies = "16 clients read all but the end of 30 MiB each"
    case begunRequests = "16 clients send 30 MiB each, and the beginning of another request"
    case blockedBehindRequests = "16 clients send 30 MiB each on a leased connection, and block"
    case longAnswers = "pipelines of COMMAND"

    var testDescription: String { rawValue }
  }

  /// Above what it needs when idle.
  private static let memoryMaxKiB = 256 << 10

  @Test("Memory stays within the limits, and others are served", arguments: Attack.allCases)
  func attacked(by attack: Attack) async throws {
    // Redis alone may take long for these on a busy machine: that is not what is looked at.
    try await withFixed(arguments: setting("redis.commandTimeoutMilliseconds=60000")) {
      lab, daemon in
      let node = lab.initialMaster
      let honest = try await daemon.connect()
      #expect(try await honest.command("SET", "k", "v") == .simple("OK"))
      let idle = try #require(daemon.rssKiB)
      let (isOver, areServed) = (Flag(), Flag())
      async let served = LabThread.run {
        defer { areServed.set() }
        return attack == .frozenMaster
          ? [] : try Self.latencies(at: daemon.endpoint, until: isOver, noting: areServed)
      }
      // Redis has one thread too: what its own clients wait, no proxy can spare them.
      async let direct = LabThread.run {
        try Self.latencies(at: node.endpoint, until: isOver, noting: Flag())
      }
      let attackers = try await LabThread.run {
        defer { isOver.set() }
        let clients = try Self.begin(attack, node, daemon)
        usleep(500_000)
        // On a busy machine a hundred replies take longer; the attack goes on meanwhile.
        let deadline = ContinuousClock.now + .seconds(60)
        while !areServed.isSet, ContinuousClock.now < deadline { usleep(10_000) }
        if attack == .frozenMaster { node.thaw() }
        return clients.count
      }
      let (latencies, atRedis) = try await (served, direct)
      #expect(attackers > 0)
      if attack != .frozenMaster {
        try #require(latencies.count > 100, "others are not served")
        print(
          "\(attack.rawValue): others wait \(Self.summary(latencies)); "
            + "at Redis itself \(Self.summary(atRedis))")
      }
      if attack == .hugeReply {
        #expect(daemon.log.contains("is being throttled by limits.largeRead"))
      }
      let peak = try #require(daemon.peakKiB)
      #expect(peak - idle < Self.memoryMaxKiB, "\((peak - idle) >> 10) MiB above \(idle >> 10)")
      #expect(try await honest.command("GET", "k") == .text("v"))
    }
  }

  private static func summary(_ latencies: [Double]) -> String {
    guard let longest = latencies.last else { return "for an unknown time" }
    // A client that waits asks nothing: a percentile of its requests hides how long stalls last.
    let stalled = latencies.reduce(0) { $0 + max(0, $1 - 20) }
    let all = latencies.reduce(0) { $0 + $1 + 2 }
    return "\(Int(latencies[latencies.count * 99 / 100])) ms at p99, \(Int(longest)) at most, "
      + "above 20 ms in \(Int((stalled * 100 / all).rounded())) % of the time"
  }

  /// How long an honest client waits for each of its replies, in milliseconds, the shortest first.
  private static func latencies(
    at endpoint: Endpoint, until isOver: Flag, noting areServed: Flag
  ) throws -> [Double] {
    let client = try BlockingClient(endpoint)
    var latencies: [Double] = []
    while !isOver.isSet {
      let start = ContinuousClock.now
      let reply = try client.command(["GET", "k"], timeoutMilliseconds: 60_000)
      guard reply == .text("v") else { throw LabError.failed("others are not served: \(reply)") }
      latencies.append((ContinuousClock.now - start) / .milliseconds(1))
      if latencies.count > 100 { areServed.set() }
      usleep(2_000)
    }
    return latencies.sorted()
  }

  /// The clients, which stay connected as long as somebody holds them.
  private static func begin(
    _ attack: Attack, _ node: Node, _ daemon: Daemon
  ) throws -> [BlockingClient] {
    func connect(_ count: Int) throws -> [BlockingClient] {
      try (0..<count).map { _ in try BlockingClient(daemon.endpoint) }
    }
    let redis = try node.connectBlocking()
    switch attack {
    case .unreadReplies:
      _ = try redis.command(["SETRANGE", "large", "\(60 << 20)", "x"])
      let clients = try connect(24)
      for client in clients {
        try client.send(["MGET", "large"])
        usleep(50_000)
      }
      return clients
    case .hugeReply:
      _ = try redis.command(["SETRANGE", "huge", "300000000", "x"])
      let clients = try connect(1)
      for _ in 0..<3 {
        let reply = try clients[0].command(["GET", "huge"])
        guard case .error(let text) = reply, text.hasPrefix("TOOBIG") else { return [] }
      }
      return clients
    case .unfinishedRequests:
      let clients = try connect(6)
      let piece = [UInt8](repeating: 120, count: 1 << 20)
      for client in clients {
        try client.write(Array("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$62000000\r\n".utf8))
        // Who holds most is closed on the way.
        for _ in 0..<57 { if (try? client.write(piece)) == nil { break } }
      }
      return clients
    case .frozenMaster:
      let clients = try connect(30)
      for client in clients { _ = try? client.command(["MULTI"]) }
      node.freeze()
      let value = [UInt8](repeating: 120, count: 20 << 20)
      for client in clients {
        _ = try? client.send([Array("SET".utf8), Array("a".utf8), value])
      }
      return clients
    case .nearlyReadReplies: return try readNearlyAll(connect(16), redis)
    case .begunRequests: return try writeMuch(connect(16), then: "*2\r\n")
    case .blockedBehindRequests:
      let clients = try connect(16)
      for client in clients { _ = try client.command(["WATCH", "w"]) }
      return try writeMuch(clients, then: "UNWATCH\r\nBLPOP nothing 0\r\n")
    case .longAnswers:
      let clients = try connect(2)
      for client in clients {
        try client.write(Array(String(repeating: "COMMAND\r\n", count: 3_000).utf8))
      }
      return clients
    }
  }

  private static func readNearlyAll(
    _ clients: [BlockingClient], _ redis: BlockingClient
  ) throws -> [BlockingClient] {
    _ = try redis.command(["SETRANGE", "large", "\(30 << 20)", "x"])
    for client in clients {
      try client.send(["GET", "large"])
      var left = 29 << 20
      while left > 0 {
        let count = try client.read(atMost: left, timeoutMilliseconds: 60_000).count
        guard count > 0 else { return [] }
        left -= count
      }
    }
    return clients
  }

  /// Each client has a large request answered, and leaves a few bytes in the same buffers.
  private static func writeMuch(
    _ clients: [BlockingClient], then rest: String
  ) throws -> [BlockingClient] {
    let head = Array("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$\(30 << 20)\r\n".utf8)
    let request = head + [UInt8](repeating: 120, count: 30 << 20)
    for client in clients {
      try client.write(request, timeoutMilliseconds: 60_000)
      try client.write(Array("\r\n\(rest)".utf8), timeoutMilliseconds: 60_000)
      guard try client.receive(timeoutMilliseconds: 60_000) == .simple("OK") else { return [] }
    }
    return clients
  }
}
