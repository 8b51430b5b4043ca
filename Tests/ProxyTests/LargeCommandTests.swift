// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// A large command: a copy of it, or a place behind it, would hold up the other clients.
@Suite struct LargeCommandTests {
  private static let value = String(repeating: "x", count: 300_000)

  /// Sends `SET big`, and more commands right behind it, in pieces as a socket gives them. Returns
  /// where the large command was collected.
  @discardableResult
  private func pushLarge(
    _ rig: Rig, _ client: FakeClient, then lines: String...
  ) -> UnsafeRawPointer? {
    let bytes = Rig.bytes(["SET big \(Self.value)"] + lines)
    let last = bytes.count - 1000
    for start in stride(from: 0, to: last, by: 64 << 10) {
      rig.push(client, Array(bytes[start..<min(last, start + 64 << 10)]))
    }
    let place = rig.worker.clients[client.id]?.input.withUnsafeBytes(\.baseAddress)
    rig.push(client, Array(bytes[last...]))
    return place
  }

  @Test func largeCommandIsSentWithoutCopying() throws {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    let place = try #require(pushLarge(rig, client, then: "GET a"))
    let link = try #require(rig.worker.clients[client.id]?.link)
    #expect(link.queue.firstEntryBytes(\.baseAddress) == place)
    rig.pump()
    #expect(client.replies() == ["+OK", "nil"])
    #expect(master.store.values[0]?["big"] == Self.value)
    rig.expectNothingHeld()
  }

  @Test(arguments: [3 << 20, 8 << 20, 60 << 20])
  func bufferGrowthIsBoundedByDeclaredAndReceivedSize(announced: Int) throws {
    let rig = Rig.serving()
    let client = rig.connect()
    rig.push(client, Array("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$\(announced)\r\n".utf8))
    let piece = [UInt8](repeating: 0, count: 64 << 10)
    for _ in 0..<48 { rig.push(client, piece) }
    let capacity = try #require(rig.worker.clients[client.id]?.input.capacity)
    #expect(capacity <= min(2 * announced, 12 << 20))
    if announced <= 12 << 20 { #expect(capacity > announced, "the rest needs no copy") }
  }

  @Test func aGrowingReplyReservesAtMostTwiceItsSize() {
    var reply: [UInt8] = []
    let piece = [UInt8](repeating: 0, count: 64 << 10)
    for _ in 0..<80 {
      reply.makeRoom(for: piece.count)
      reply += piece
      #expect(reply.capacity <= 2 * reply.count + (128 << 10))
    }
  }

  @Test func otherClientsMoveToAnotherLink() {
    let rig = Rig.serving { $0.linksPerGroup = 2 }
    let clients = (0..<3).map { _ in rig.connect() }
    for client in clients { rig.send(client, "GET a") }
    func link(_ client: FakeClient) -> Link? { rig.worker.clients[client.id]?.link }
    let (greedy, modest) = (clients[0], clients[2])
    #expect(link(greedy) === link(modest))
    pushLarge(rig, greedy)
    rig.push(modest, "GET a")
    #expect(link(greedy) !== link(modest))
    rig.pump()
    #expect(greedy.replies() == ["+OK"] && modest.replies() == ["nil"])
    rig.expectNothingHeld()
  }

  @Test(arguments: [false, true])
  func largeCommandKeepsItsOrder(isLinkLost: Bool) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.linksPerGroup = 1 }
    let (before, greedy, behind) = (rig.connect(), rig.connect(), rig.connect())
    rig.push(before, "SET big small")
    pushLarge(rig, greedy)
    rig.push(behind, "SET a 1", "SET b 2")
    if isLinkLost {
      rig.endIteration()
      rig.cut(master)
    }
    rig.advance(200)
    #expect([before, greedy, behind].flatMap { $0.replies() } == ["+OK", "+OK", "+OK", "+OK"])
    #expect(master.store.appValues == [0: ["big": Self.value, "a": "1", "b": "2"]])
    rig.expectNothingHeld()
  }
}
