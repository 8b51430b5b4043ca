// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing

@testable import Proxy

@Suite struct LinkHandshakeTests {
  private struct Case {
    var version = RESPVersion.two
    var database = 0
    var credentials: Credentials?
    var runID: String? = "a"
    var staleConnections: [Int64?] = []
    var isReset = false
  }

  private func begin(_ given: Case = Case()) -> (LinkHandshake, [String]) {
    var request: [UInt8] = []
    let handshake = LinkHandshake(
      name: "holdfast", version: given.version, database: given.database,
      credentials: given.credentials,
      expectedRunID: given.runID, staleConnections: given.staleConnections, isReset: given.isReset,
      request: &request)
    return (handshake, lines(request))
  }

  private func lines(_ request: [UInt8]) -> [String] {
    var lines: [String] = []
    var offset = 0
    request.withUnsafeBytes { bytes in
      while let (value, count) = try? RESPValue.parse(bytes, from: offset, limits: ScanLimits()) {
        lines.append((value.elements ?? []).compactMap(\.text).joined(separator: " "))
        offset += count
      }
    }
    return lines
  }

  private let info = RESPValue.bulk(Array("# Server\r\nredis_version:7.0.1\r\nrun_id:a\r\n".utf8))
  private func hello(role: String = "master") -> RESPValue {
    .array([.text("version"), .text("7.0.1"), .text("id"), .integer(7), .text("role"), .text(role)])
  }
  private var plain: [RESPValue] { [hello(), info] }
  private let facts = LinkFacts(clientID: 7, runID: "a", redisVersion: "7.0.1")

  @Test func requests() {
    let secret = Credentials(username: nil, password: "pw")
    let named = Credentials(username: "app", password: "pw")
    let info = "INFO server"
    #expect(begin().1 == ["HELLO 2 SETNAME holdfast", info])
    #expect(begin(Case(database: 3)).1 == ["HELLO 2 SETNAME holdfast", "SELECT 3", info])
    #expect(
      begin(Case(credentials: secret)).1 == ["HELLO 2 AUTH default pw SETNAME holdfast", info])
    #expect(begin(Case(credentials: named)).1 == ["HELLO 2 AUTH app pw SETNAME holdfast", info])
    #expect(
      begin(Case(version: .three, credentials: secret, isReset: true)).1
        == ["RESET", "HELLO 3 AUTH default pw SETNAME holdfast", info])
  }

  @Test func readyOnceAllIsAnswered() {
    var (handshake, _) = begin()
    #expect(plain.map { handshake.receive($0) } == [.more, .ready(facts)])
    #expect(handshake.receive(.simple("OK")) == .failed(.refused("Redis sent an unexpected reply")))
  }

  @Test func killsStaleConnectionsOnlyAfterVerifyingRunID() {
    var (handshake, request) = begin(Case(staleConnections: [3, 4]))
    #expect(!request.contains { $0.contains("KILL") })
    #expect(handshake.receive(hello()) == .more)
    guard case .send(let kills) = handshake.receive(info) else {
      return #expect(Bool(false), "nothing is killed")
    }
    #expect(lines(kills) == ["CLIENT KILL ID 3", "CLIENT KILL ID 4"])
    #expect(handshake.receive(.integer(1)) == .more)
    #expect(handshake.receive(.integer(0)) == .ready(facts), "already gone is as good")
  }

  @Test func reportsStaleConnectionThatCannotBeKilled() {
    var uncertain = facts
    uncertain.areStaleConnectionsKilled = false
    var (refused, _) = begin(Case(staleConnections: [3]))
    for reply in plain { _ = refused.receive(reply) }
    #expect(refused.receive(.error("NOPERM no")) == .ready(uncertain))
    var (nameless, _) = begin(Case(staleConnections: [nil]))
    #expect(plain.map { nameless.receive($0) }.last == .ready(uncertain))
    var (mixed, _) = begin(Case(staleConnections: [nil, 3]))
    for reply in plain { _ = mixed.receive(reply) }
    #expect(mixed.receive(.integer(1)) == .ready(uncertain))
  }

  @Test func detectsChangedRunIDBeforeKillingConnections() {
    var (handshake, _) = begin(Case(runID: "b", staleConnections: [3]))
    _ = handshake.receive(hello(role: "replica"))
    #expect(handshake.receive(info) == .failed(.runIDChanged("a")))
    var (unknown, _) = begin(Case(runID: nil))
    #expect(plain.map { unknown.receive($0) }.last == .ready(facts))
  }

  /// `INFO` may be forbidden, `HELLO` cannot be.
  @Test(arguments: ["master", "replica"]) func fallsBackToHelloIfACLForbidsInfo(role: String) {
    var (handshake, _) = begin()
    #expect(handshake.receive(hello(role: role)) == .more)
    let known = LinkFacts(clientID: 7, redisVersion: "7.0.1")
    #expect(
      handshake.receive(.error("NOPERM no permissions"))
        == (role == "master" ? .ready(known) : .failed(.notMaster(role))))
  }

  @Test func failures() {
    let given = Case(database: 3, credentials: Credentials(username: nil, password: "pw"))
    let replies = [hello(), .simple("OK"), info]
    let cases: [(Int, RESPValue, LinkHandshake.Failure)] = [
      (0, .error("WRONGPASS x"), .authentication("WRONGPASS x")),
      (0, .error("NOPROTO x"), .authentication("NOPROTO x")),
      (0, .error("ERR max number of clients reached"), .busy),
      (0, .error("LOADING x"), .loading),
      (1, .error("NOAUTH x"), .authentication("NOAUTH x")),
      (1, .error("ERR DB index is out of range"), .database("ERR DB index is out of range")),
      (1, .error("LOADING x"), .loading),
      (2, .error("LOADING x"), .loading),
    ]
    for (step, reply, failure) in cases {
      var (handshake, _) = begin(given)
      for index in 0..<step { #expect(handshake.receive(replies[index]) == .more) }
      #expect(handshake.receive(reply) == .failed(failure), "step \(step)")
    }
    for (said, role) in [(hello(role: "replica"), "replica"), (.null, "nothing")] {
      var (handshake, _) = begin()
      #expect(handshake.receive(said) == .more)
      #expect(handshake.receive(info) == .failed(.notMaster(role)))
    }
  }
}
