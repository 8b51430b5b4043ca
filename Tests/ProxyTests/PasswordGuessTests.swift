// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Passwords are guessed slowly, on one connection and on many.
@Suite struct PasswordGuessTests {
  private static let wrong = "-WRONGPASS invalid username-password pair or user is disabled."

  private func rig() -> Rig {
    Rig.serving {
      $0.guarded = [.tcp]
      $0.password = { _ in "s3cret" }
    }
  }

  @Test func wrongPasswordsGetGrowingDelaysThenDisconnect() {
    let rig = rig()
    let client = rig.connect(nil, .tcp)
    rig.push(client, Rig.bytes((0..<100).map { "AUTH guess\($0)" }))
    var answered: [Int64] = []
    let began = rig.now
    while !client.isClosed, rig.now - began < 60_000 {
      rig.advance(20)
      for reply in client.replies() {
        #expect(reply == Self.wrong)
        answered.append(rig.now - began)
      }
    }
    #expect(answered == [100, 300, 700, 1500, 3100, 5100, 7100, 9100], "\(answered)")
    #expect(client.isClosed)
    #expect(rig.worker.statistics.wrongPasswords == 8)
    let notes = rig.workerNotes.filter { if case .passwordRefused = $0 { true } else { false } }
    #expect(notes == [.passwordRefused(listenerKind: .tcp, pid: 0, total: 1)], "not a line each")
    rig.expectNothingHeld()
  }

  @Test(arguments: [
    "AUTH old", "AUTH default old", "HELLO 3 AUTH default old", "AUTH other s3cret",
  ])
  func correctPasswordIsNotDelayed(_ line: String) {
    let rig = rig()
    let client = rig.connect(nil, .tcp)
    #expect(rig.send(client, line, "AUTH s3cret", "SET a 1", "GET a").isEmpty)
    rig.advance(100)
    #expect(client.replies() == [Self.wrong, "+OK", "+OK", "1"], "in their order")
    #expect(rig.send(rig.connect(nil, .tcp), "AUTH s3cret", "GET a") == ["+OK", "1"])
  }

  /// `printf 'AUTH wrong\r\n' | nc -N` has sent all it will, and still reads.
  @Test func halfClosedClientReceivesDelayedRejection() {
    let rig = rig()
    let client = rig.connect(nil, .tcp)
    rig.push(client, "AUTH wrong")
    rig.worker.clientInputEnded(client.id, nowMilliseconds: rig.now)
    rig.advance(200)
    #expect(client.replies() == [Self.wrong] && client.isClosed)
  }

  @Test func manyConnectionsGuessNoFaster() {
    let rig = rig()
    let began = rig.now
    let clients = (0..<200).map { number in
      let client = rig.connect(nil, .tcp)
      rig.push(client, "AUTH guess\(number)")
      return client
    }
    var answered: [FakeClient] = []
    while rig.now - began < 5_000 {
      rig.advance(100)
      answered += clients.filter { $0.replies() == [Self.wrong] }
    }
    // What was looked at in the first, unfinished second counts too.
    #expect((100...120).contains(answered.count), "\(answered.count) in 5 s")
    #expect(zip(answered, clients).allSatisfy { $0 === $1 }, "in turn")
    for client in clients { rig.leave(client) }
    rig.advance(1_000)
    rig.expectNothingHeld()
  }

  @Test func correctPasswordIsNotStarvedByGuesses() {
    let rig = rig()
    let guessing = (0..<250).map { number in
      let client = rig.connect(nil, .tcp)
      rig.push(client, "AUTH guess\(number)")
      return client
    }
    let honest = rig.connect(nil, .tcp)
    rig.push(honest, "AUTH s3cret")
    // Each second as many new ones come as are looked at, and before those who wait.
    var newcomers: [FakeClient] = []
    for second in 0..<20 {
      for number in 0..<20 {
        let client = rig.connect(nil, .tcp)
        rig.push(client, "AUTH later\(second)-\(number)")
        newcomers.append(client)
      }
      rig.advance(1_000)
    }
    #expect(honest.replies() == ["+OK"], "longer than a silent client may stay")
    for client in guessing + newcomers + [honest] { rig.leave(client) }
    // Who waited has cost nobody a place.
    let silent = (0..<200).map { _ in rig.connect(nil, .tcp) }
    rig.advance(100)
    #expect(!silent.contains { $0.isClosed })
    for client in silent { rig.leave(client) }
    rig.advance(1_000)
    rig.expectNothingHeld()
  }

  @Test func workersShareRateLimit() {
    var limit = GuessLimit()
    let rigs = [rig(), rig()]
    for rig in rigs { rig.worker.host.withGuessLimit = { $0(&limit) } }
    let clients = rigs.flatMap { rig in
      (0..<30).map { number in
        let client = rig.connect(nil, .tcp)
        rig.push(client, "AUTH guess\(number)-\(rig === rigs[0])")
        return client
      }
    }
    for rig in rigs { rig.advance(500) }
    #expect(clients.filter { !$0.replies().isEmpty }.count == GuessLimit.perSecondMax)
  }

  /// An app that was not told of a new password keeps nobody out.
  @Test func repeatedWrongPasswordDoesNotExhaustRateLimit() {
    let rig = rig()
    for _ in 0..<500 {
      let client = rig.connect(nil, .tcp)
      rig.push(client, "AUTH old")
    }
    #expect(rig.send(rig.connect(nil, .tcp), "AUTH s3cret") == ["+OK"])
    #expect(rig.send(rig.connect(nil, .tcp), "AUTH old").isEmpty, "it is still held")
  }

  @Test func aPasswordThatWasWrongCanBecomeRight() {
    let rig = rig()
    let client = rig.connect(nil, .tcp)
    rig.send(client, "AUTH next")
    rig.advance(100)
    rig.worker.context.configuration.password = { _ in "next" }
    #expect(rig.send(client, "AUTH next") == [Self.wrong, "+OK"])
  }

  @Test func rateLimitIsPerUnixUser() {
    let rig = Rig.serving {
      $0.guarded = [.socket, .tcp]
      $0.password = { _ in "s3cret" }
    }
    let hostile = (0..<50).map { number in
      let client = rig.connect(Peer(pid: 5, uid: 5, gid: 5))
      rig.push(client, "AUTH guess\(number)")
      return client
    }
    let (other, tcp) = (rig.connect(Peer(pid: 6, uid: 6, gid: 6)), rig.connect(nil, .tcp))
    #expect(rig.send(other, "AUTH s3cret") == ["+OK"])
    #expect(rig.send(tcp, "AUTH s3cret") == ["+OK"])
    rig.advance(100)
    #expect(hostile.filter { !$0.replies().isEmpty }.count == GuessLimit.perSecondMax)
  }

  @Test func disconnectDuringDelayLeavesNoState() {
    let rig = rig()
    let client = rig.connect(nil, .tcp)
    rig.send(client, "AUTH guess", "AUTH s3cret")
    rig.leave(client)
    let next = rig.connect(nil, .tcp)
    rig.advance(1_000)
    #expect(next.replies().isEmpty && client.replies().isEmpty)
    #expect(!rig.worker.isRestless)
    rig.expectNothingHeld()
  }

  @Test func rateLimitResetsEverySecond() {
    var limit = GuessLimit()
    for number in 0..<GuessLimit.perSecondMax {
      #expect(limit.verdict(.tcp, number, now: 1_500) == .look)
      limit.wasWrong(.tcp, number, now: 1_500)
    }
    #expect(limit.verdict(.tcp, -1, now: 1_999) == .wait(untilMilliseconds: 2_000))
    #expect(limit.verdict(.tcp, 3, now: 1_999) == .wrong)
    #expect(limit.verdict(.user(1), -1, now: 1_999) == .look)
    #expect(limit.verdict(.tcp, -1, now: 2_000) == .look)
  }
}
