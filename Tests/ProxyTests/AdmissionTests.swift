// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Who gets a place where there are as many clients as there may be.
@Suite struct AdmissionTests {
  private static let isFull = "-ERR max number of clients reached"
  private let root = Peer(pid: 1, uid: 0, gid: 0)
  private let app = Peer(pid: 2, uid: 33, gid: 33)

  /// The TCP listener asks for a password; root may administer.
  private func rig(_ clientsMax: Int, hasTCP: Bool = true) -> Rig {
    Rig.serving {
      $0.clientsMax = clientsMax
      $0.guarded = hasTCP ? [.tcp] : []
      $0.password = { _ in "s3cret" }
      var access = AccessPolicy()
      access.adminUIDs = [0]
      $0.access = access
    }
  }

  private func authenticated(_ rig: Rig) -> FakeClient {
    let client = rig.connect(nil, .tcp)
    rig.send(client, "AUTH s3cret")
    return client
  }

  @Test func operatorsAndHealthChecksAlwaysGetIn() {
    let rig = rig(2, hasTCP: false)
    let clients = [rig.connect(app), rig.connect(app)]
    let (late, admin, check) = (rig.connect(app), rig.connect(root), rig.connect(app))
    #expect(rig.send(late, "GET a", "GET b") == [Self.isFull] && late.isClosed)
    #expect(rig.send(admin, "HELLO 3").count == 1)
    #expect(rig.send(admin, "HOLDFAST.STATUS").isEmpty && rig.asks.count == 1)
    #expect(
      rig.send(check, "HELLO 3", "HOLDFAST.PING", "HOLDFAST.STATUS").suffix(2) == [
        "+READY", Self.isFull,
      ])
    #expect(check.isClosed && !admin.isClosed)
    #expect(clients.allSatisfy { rig.send($0, "PING") == ["+PONG"] })
    #expect(rig.worker.statistics.refusedClients == 2)
  }

  /// An app that runs as root uses up nothing of what operators need.
  @Test func reservedConnectionRejectsDataCommands() {
    let rig = rig(1, hasTCP: false)
    _ = rig.connect(root)
    let surplus = rig.connect(root)
    #expect(rig.send(surplus, "GET a") == [Self.isFull] && surplus.isClosed)
  }

  @Test func reservedConnectionsAreBoundedAndAdminsKeepTheirs() {
    let rig = rig(1, hasTCP: false)
    let first = rig.connect(app)
    let admin = rig.connect(root)
    let crowd = (0..<1000).map { _ in rig.connect(app) }
    rig.pump()
    #expect(crowd.filter { !$0.isClosed }.count == ConnectionCounts.reservedMax - 1)
    #expect(crowd.prefix(900).allSatisfy { $0.replies() == [Self.isFull] })
    #expect(!admin.isClosed && !first.isClosed)
    rig.advance(11_000, step: 100)
    #expect(crowd.allSatisfy { $0.isClosed }, "they do not stay for ever")
    #expect(!admin.isClosed && rig.send(admin, "HOLDFAST.PING") == ["+READY"])
  }

  @Test func excessClientIsAdmittedAfterAnotherLeaves() {
    let rig = rig(1, hasTCP: false)
    let first = rig.connect(app)
    let second = rig.connect(app)
    rig.leave(first)
    let large = (0..<20).map { "k\($0) v" }.joined(separator: " ")
    #expect(rig.send(second, "SET a 1", "MSET \(large)", "GET a") == ["+OK", "+OK", "1"])
    let third = rig.connect(app)
    #expect(rig.send(third, "PING") == [Self.isFull])
  }

  @Test func evictsUnauthenticatedClientsToMakeRoom() {
    let rig = rig(64)
    let known = authenticated(rig)
    let crowd = (0..<10_000).map { _ in
      defer { rig.endIteration() }
      return rig.connect(nil, .tcp)
    }
    #expect(crowd.filter { !$0.isClosed }.count == 16, "a part of all places")
    #expect(crowd.suffix(16).allSatisfy { !$0.isClosed }, "the oldest went first")
    let apps = (0..<63).map { _ in rig.connect(app) }
    #expect(apps.allSatisfy { rig.send($0, "PING") == ["+PONG"] })
    #expect(rig.send(known, "PING") == ["+PONG"])
    #expect(crowd.allSatisfy { $0.isClosed })
  }

  @Test func eachListenerHasShareOfConnectionLimit() {
    let rig = rig(16)
    let apps = (0..<20).map { _ in rig.connect(app) }
    #expect(apps.filter { rig.send($0, "PING") == ["+PONG"] }.count == 14)
    let others = (0..<2).map { _ in authenticated(rig) }
    #expect(others.allSatisfy { rig.send($0, "PING") == ["+PONG"] })
    let third = rig.connect(nil, .tcp)
    rig.pump()
    #expect(third.replies() == [Self.isFull] && third.isClosed)
  }

  @Test func tcpListenerCannotExhaustConnectionLimit() {
    let rig = rig(16)
    let others = (0..<20).map { _ in authenticated(rig) }
    #expect(others.filter { rig.send($0, "PING") == ["+PONG"] }.count == 14)
    let apps = (0..<2).map { _ in rig.connect(app) }
    #expect(apps.allSatisfy { rig.send($0, "PING") == ["+PONG"] })
  }

  @Test func unixSocketGetsWholeLimitWithoutTCP() {
    let rig = rig(16, hasTCP: false)
    let apps = (0..<16).map { _ in rig.connect(app) }
    #expect(apps.allSatisfy { rig.send($0, "PING") == ["+PONG"] })
  }

  @Test func closedConnectionsNoLongerCountTowardLimit() {
    let rig = rig(4)
    for round in 0..<200 {
      let clients = (0..<6).map { number in
        number % 2 == 0 ? rig.connect(app) : rig.connect(nil, .tcp)
      }
      if round % 3 == 0 { rig.send(clients[1], "AUTH s3cret", "RESET") }
      rig.send(clients[0], "PING")
      rig.pump()
      for client in clients { rig.leave(client) }
    }
    let apps = (0..<4).map { _ in rig.connect(app) }
    #expect(apps.allSatisfy { rig.send($0, "PING") == ["+PONG"] })
    rig.expectNothingHeld()
  }

  /// The kernel's word on who an operator is counts, whatever the socket asks of others.
  @Test func reservedConnectionsWorkWithSocketPassword() {
    let rig = Rig.serving {
      $0.clientsMax = 2
      $0.guarded = [.socket]
      $0.password = { _ in "s3cret" }
      var access = AccessPolicy()
      access.adminUIDs = [0]
      $0.access = access
    }
    let clients = [rig.connect(app), rig.connect(app)]
    for client in clients { rig.send(client, "AUTH s3cret") }
    let (admin, check, late) = (rig.connect(root), rig.connect(app), rig.connect(app))
    rig.send(admin, "HOLDFAST.STATUS")
    #expect(rig.asks.count == 1)
    #expect(rig.send(check, "HOLDFAST.PING") == ["+READY"])
    #expect(rig.send(late, "HELLO 3 AUTH default s3cret") == [Self.isFull])
    rig.leave(clients[0])
    #expect(
      rig.send(check, "GET a", "AUTH s3cret", "GET a") == [
        "-NOAUTH Authentication required.", "+OK", "nil",
      ])
  }
}
