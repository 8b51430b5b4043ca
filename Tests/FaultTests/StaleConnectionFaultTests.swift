// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("A frozen master wakes up with requests that it has not read", .faultTest)
struct StaleConnectionFaultTests {
  @Test("Without a failover, a stale connection's requests never overwrite a newer write")
  func unreadBytes() async throws {
    let options = TopologyOptions {
      $0.replicas = 1
      $0.sentinels = 0
    }
    try await Topology.with(options) { lab in
      let master = lab.initialMaster
      // Replicated writes would queue in the daemon behind the first, and never reach the master.
      let arguments =
        ["--redis", "\(master.endpoint)"]
        + setting("redis.commandTimeoutMilliseconds=600", "durability.mode=async")
      try await withDaemon(try await Daemon.start(arguments: arguments)) { daemon in
        for round in 0..<(TestRun.isLong ? 3 : 1) {
          try await Self.freezeWithUnread(master, daemon, round)
        }
      }
    }
  }

  /// Twenty clients' requests lie unread in a frozen master until they are given up; then comes
  /// what each writes next, and the master wakes up.
  private static func freezeWithUnread(
    _ master: Node, _ daemon: Daemon, _ round: Int
  ) async throws {
    var clients: [LabClient] = []
    for _ in 0..<20 { clients.append(try await daemon.connect()) }
    for (index, client) in clients.enumerated() {
      #expect(try await client.command("SET", "k\(round):\(index)", "0") == .simple("OK"))
    }
    master.freeze()
    for (index, client) in clients.enumerated() {
      try client.sendImmediately(["INCRBY", "k\(round):\(index)", "7"])
    }
    for client in clients {
      #expect(try await client.receive().errorWord == "UNCERTAIN")
    }
    for (index, client) in clients.enumerated() {
      try await client.send(["SET", "k\(round):\(index)", "100"])
    }
    master.thaw()
    for client in clients { #expect(try await client.receive() == .simple("OK")) }
    for (index, client) in clients.enumerated() {
      #expect(try await client.command("INCR", "k\(round):\(index)") == .integer(101))
    }
    for index in clients.indices {
      #expect(try await master.query(["GET", "k\(round):\(index)"]) == .text("101"))
    }
  }

  /// Until both replicas have what the master has now. (`WAIT` waits for its own connection's
  /// writes alone.)
  private static func waitForReplicas(of master: Node) async throws {
    let target = try await offsets(of: master).master
    try await eventually("replicas that have caught up", every: 5) {
      let replicas = try await offsets(of: master).replicas
      return replicas.count == 2 && replicas.allSatisfy { $0 >= target }
    }
  }

  private static func offsets(of master: Node) async throws -> (master: Int64, replicas: [Int64]) {
    let text = try await master.query(["INFO", "replication"]).text ?? ""
    let lines = text.split(whereSeparator: \.isNewline)
    let own = lines.first { $0.hasPrefix("master_repl_offset:") }?.split(separator: ":").last
    let replicas = lines.filter { $0.hasPrefix("slave") }.compactMap { line in
      line.split(separator: ",").first { $0.hasPrefix("offset=") }?.dropFirst(7)
    }
    return (own.flatMap { Int64($0) } ?? .max, replicas.compactMap { Int64($0) })
  }

  @Test("After a failover, the old master's unread requests never overwrite a newer write")
  func afterFailover() async throws {
    let arguments = setting("redis.commandTimeoutMilliseconds=600")
    try await withLab(.quickToFailOver(), arguments: arguments) { lab, daemon in
      let old = lab.initialMaster
      let history = try await Load.on(daemon) { load in
        let absolute = try await daemon.connect()
        let once = try await daemon.connect()
        #expect(try await once.command("SET", "n", "1") == .simple("OK"))
        try await Self.waitForReplicas(of: old)
        old.freeze()
        try once.sendImmediately(["INCRBY", "n", "7"])
        try absolute.sendImmediately(["SET", "k", "stale"])
        #expect(try await once.receive() == .integer(8))
        #expect(try await absolute.receive() == .simple("OK"))
        try await lab.waitForPromotion(insteadOf: old)
        try await daemon.waitUntilServing(insteadOf: old)
        #expect(try await absolute.command("SET", "k", "newer") == .simple("OK"))
        #expect(try await once.command("SET", "n", "100") == .simple("OK"))
        old.thaw()
        try await lab.waitUntilAgreed()
        try await load.waitForProgress()
      }
      history.expectWork()
      let master = try await lab.masterAgreed(with: daemon)
      try await history.verify(at: master)
      #expect(try await master.query(["GET", "k"]) == .text("newer"))
      #expect(try await master.query(["GET", "n"]) == .text("100"))
    }
  }
}
