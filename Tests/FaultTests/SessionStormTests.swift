// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import RedisLab
import Synchronization
import TestSupport
import Testing

/// Storms of all kinds of commands on one session after another, at two hosts, while masters are
/// replaced in every way. Writes are replicated, so no crash excuses a loss.
@Suite("Storms of session commands", .faultTest)
struct SessionStormTests {
  private static let options = TopologyOptions.quickToFailOver {
    $0.failoverTimeoutMilliseconds = 2500
  }

  @Test("Nothing is lost, comes back or is held twice", .timeLimit(.minutes(30)))
  func storms() async throws {
    try await withLab(Self.options) { lab, first in
      try await lab.shortenSentinelTimers()
      try await withDaemon(try await Daemon.start(for: lab)) { second in
        let (isOver, storms) = (Flag(), Held<[Storm]>([]))
        let work = Task {
          let clients = try await Storm.connect([first, second])
          while !isOver.isSet || storms.value.count < (TestRun.isLong ? 570 : 30) {
            let storm = Storm(storms.value.count, clients)
            try await storm.run()
            storms.value.append(storm)
          }
        }
        for round in 0..<(TestRun.isLong ? 12 : 3) { try await Self.failOver(round, lab, first) }
        isOver.set()
        try await work.value
        for storm in storms.value { try await storm.expectEnded() }
        let added = storms.value.reduce(0) { $0 + $1.added }
        print("\(storms.value.count) storms, \(added) increments under a lock")
        #expect(added > storms.value.count)
        try await SessionTests.expectAllExpire(try await lab.masterAgreed(with: first))
      }
    }
  }

  private static func failOver(_ round: Int, _ lab: Topology, _ daemon: Daemon) async throws {
    let old = try await lab.masterAgreed(with: daemon)
    switch round % 3 {
    case 0: try await lab.commandFailoverWhenAllowed()
    case 1: await old.kill()
    default: old.freeze()
    }
    try await daemon.waitUntilServing(insteadOf: old)
    if round % 3 == 1 { try await old.restart() } else if round % 3 == 2 { old.thaw() }
    try await lab.waitForPromotion(insteadOf: old)
    try await lab.waitUntilAgreed()
  }
}

/// One session's life: a counter in it grows under its lock while it gets new ids, and then it is
/// ended beside a writer.
private final class Storm: Sendable {
  private struct Tally {
    var ids: [String] = []
    var holders = 0
    var added = 0
    /// Increments whose outcome is not known.
    var doubted = 0
    var isEnded = false
  }

  private let number: Int
  private let user: String
  private let clients: [LabClient]
  private let tally = Mutex(Tally())

  /// Connections to both hosts by turns.
  static func connect(_ daemons: [Daemon]) async throws -> [LabClient] {
    var clients: [LabClient] = []
    for index in 0..<8 { clients.append(try await daemons[index % 2].connect()) }
    return clients
  }

  init(_ number: Int, _ clients: [LabClient]) {
    (self.number, user, self.clients) = (number, "user\(number)", clients)
  }

  var added: Int { tally.withLock(\.added) }

  private func call(_ index: Int, _ words: [String]) async throws -> RESPValue {
    try await clients[index].command(words, timeoutMilliseconds: 90_000)
  }

  /// Asks until the answer is no error about the master.
  private func insist(_ index: Int, _ words: [String]) async throws -> RESPValue {
    for _ in 0..<20 {
      let reply = try await call(index, words)
      guard ["NOMASTER", "UNCERTAIN", "UNREPLICATED"].contains(reply.errorWord) else {
        return reply
      }
    }
    throw LabError.failed("\(words[0]) is never answered")
  }

  func run() async throws {
    guard let id = try await begin() else { return }
    try await withThrowingTaskGroup(of: Void.self) { group in
      for index in 0..<4 {
        group.addWatchedTask { for _ in 1...2 { try await self.add(index, id) } }
      }
      group.addWatchedTask { try await self.regenerate(4, id, []) }
      group.addWatchedTask { try await self.regenerate(5, id, ["USER", self.user, "LOGIN"]) }
      group.addWatchedTask {
        _ = try await self.call(6, ["SESSION.TOUCH", id, "ABSOLUTE", "9000"])
      }
      group.addWatchedTask {
        _ = try await self.call(7, ["SESSION.LOGOUTALL", self.user, "EXCEPT", id])
      }
      try await group.waitForAll()
    }
    let found = try await insist(1, ["SESSION.GET", id])
    let value = try #require(found.elements?.first?.integerValue, "storm \(number): \(found)")
    let (added, doubted) = tally.withLock { ($0.added, $0.doubted) }
    #expect((added...added + doubted).contains(Int(value)), "storm \(number)")
    let rows = try await insist(0, ["SESSION.LIST", user]).elements?[1].elements
    #expect(rows?.count == 1, "storm \(number)")
    try await end(id)
  }

  /// Nil: no replica may have the session.
  private func begin() async throws -> String? {
    var words = ["SESSION.CREATE", "0"]
    if number.isMultiple(of: 3) {
      _ = try await insist(0, ["SETEX", "framework:\(number)", "600", "0"])
      words = ["SESSION.IMPORT", "framework:\(number)"]
    }
    guard let id = try await call(0, words + ["USER", user]).elements?.first?.text,
      try await call(0, ["SESSION.TOUCH", id]).integerValue != nil
    else { return nil }
    tally.withLock { $0.ids.append(id) }
    return id
  }

  private func add(_ index: Int, _ id: String) async throws {
    let lock = ["SESSION.LOCK", id, "TTL", "60000", "WAIT", "30000", "RETRIES", "100000"]
    guard let token = try await call(index, lock).elements?.first?.text else { return }
    let holders = tally.withLock {
      $0.holders += 1
      return $0.holders
    }
    #expect(holders == 1, "storm \(number)")
    let found = try await insist(index, ["SESSION.GET", id])
    let value = try #require(found.elements?.first?.integerValue, "storm \(number): \(found)")
    let reply = try await call(index, ["SESSION.SET", id, "\(value + 1)", "TOKEN", token])
    #expect(!["LOCKLOST", "NOSESSION", "ERR"].contains(reply.errorWord), "storm \(number)")
    tally.withLock {
      if reply.errorWord == nil { $0.added += 1 } else { $0.doubted += 1 }
      $0.holders -= 1
    }
    _ = try await insist(index, ["SESSION.UNLOCK", id, token])
  }

  private func regenerate(_ index: Int, _ id: String, _ options: [String]) async throws {
    let reply = try await call(index, ["SESSION.REGENERATE", id, "GRACE", "600000"] + options)
    #expect(reply.errorWord != "ERR", "storm \(number): \(reply)")
    if let new = reply.elements?.first?.text { tally.withLock { $0.ids.append(new) } }
  }

  private func end(_ id: String) async throws {
    let logout = number.isMultiple(of: 2) ? ["SESSION.DESTROY", id] : ["SESSION.LOGOUTALL", user]
    async let ended = insist(0, logout)
    async let written = call(1, ["SESSION.SET", id, "late"])
    try await regenerate(3, id, [])
    let state = try await (ended, written).0.elements?.last?.text
    tally.withLock { $0.isEnded = state == "confirmed" }
    try await expectEnded()
  }

  /// No id that it ever had opens it, at either host.
  func expectEnded() async throws {
    for id in tally.withLock({ $0.isEnded ? $0.ids : [] }) {
      for index in 0...1 {
        #expect(try await insist(index, ["SESSION.GET", id]) == .null, "storm \(number)")
      }
    }
  }
}
