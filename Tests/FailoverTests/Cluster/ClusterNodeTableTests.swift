// SPDX-License-Identifier: Apache-2.0

import TestSupport
import Testing

@testable import Failover

struct ClusterNodeTableTests {
  private static let ids = ["a", "b", "c", "d"].map { String(repeating: $0, count: 40) }
  private static let origin = NodeAddress(host: "seed", port: 1)
  private static let sample = """
    \(ids[0]) 10.0.0.1:7000@17000,one.example myself,master - 0 0 7 connected 0-99 200 \
    [200->-\(ids[3])]
    \(ids[1]) fd00::2:7001@17001,,tls-port=7443,shard-id=x slave,nofailover,fail? \(ids[0]) 1 2 7 \
    disconnected
    \(ids[2]) :0@0 master,fail,noaddr - 1 2 3 disconnected 100-199
    \(ids[3]) 10.0.0.4:7003@17003 handshake - 0 0 0 connected

    """

  private func parse(_ text: String, usesTLS: Bool = false) -> ClusterNodeTable? {
    ClusterNodeTable(text, from: Self.origin, usesTLS: usesTLS)
  }

  @Test func readsRolesFlagsAndSlots() throws {
    let nodes = try #require(parse(Self.sample)).nodes
    #expect(nodes.map { $0.address?.description } == ["10.0.0.1:7000", "[fd00::2]:7001", nil])
    #expect(nodes.map(\.slots.slotList) == ["0-99 200", "", "100-199"])
    #expect(nodes[0].isMyself && nodes[0].epoch == 7 && nodes[0].openSlots.slotList == "200")
    #expect(nodes[1].masterID == Self.ids[0] && !nodes[1].allowsFailover && !nodes[1].isConnected)
    #expect(nodes[1].isSuspected && !nodes[1].isFailed && nodes[2].isFailed)
  }

  @Test func ignoresPongTimesFromGossip() throws {
    let nodes = try #require(parse(Self.sample.replacing("- 1 2 3", with: "- 0 2000 3"))).nodes
    #expect(nodes.map(\.pongMilliseconds) == [nil, 2, nil])
  }

  @Test func readsMigrationTargets() throws {
    #expect(try #require(parse(Self.sample)).myself?.migrationTargets == [200: Self.ids[3]])
    let importing = try #require(parse(Self.sample.replacing("->-", with: "-<-")))
    #expect(importing.myself?.migrationTargets == [:])
  }

  @Test func unknownEndpointsUseTheQueriedHostIfPortsTellNodesApart() throws {
    func addresses(_ text: String, from origin: NodeAddress) throws -> [String] {
      var table = try #require(parse(text))
      table.useHost(of: origin)
      return table.nodes.compactMap { $0.address?.description }
    }
    #expect(try addresses(Self.sample, from: Self.origin) == ["seed:7000", "seed:7001"])
    let direct = NodeAddress(host: "10.0.0.1", port: 7000)
    #expect(try addresses(Self.sample, from: direct) == ["10.0.0.1:7000", "[fd00::2]:7001"])
    var named = try #require(parse(Self.sample))
    named.useHost(of: Self.origin, peer: "10.0.0.1")
    #expect(named.nodes.compactMap { $0.address?.description } == ["seed:7000", "[fd00::2]:7001"])
    let shared = Self.sample.replacing(":7001@", with: ":7000@")
    #expect(try addresses(shared, from: Self.origin) == ["10.0.0.1:7000", "[fd00::2]:7000"])
  }

  /// Certificates usually list names, and an announced IP address would not match them.
  @Test func usesAnnouncedHostnamesAndTLSPorts() throws {
    var table = try #require(parse(Self.sample, usesTLS: true))
    table.preferHostnames()
    #expect(
      table.nodes.map { $0.address?.description } == ["one.example:7000", "[fd00::2]:7443", nil])
  }

  @Test func aLoneNodeHasTheAddressThatWasAsked() {
    let text = "\(Self.ids[0]) :7000@17000 myself,master - 0 0 0 connected 0-16383\n"
    #expect(parse(text)?.myself?.address == Self.origin)
  }

  @Test(arguments: [
    ("0-99", "0-16384"), ("0-99", "99-0"), ("0-99", "-"), ("0-99", "1-2-3"), ("myself,", ""),
    ("0 0 7 conn", "0 0 99999999999 conn"), ("cccc", "bbbb"), (":0@0", "nowhere"), (" - 0 0 7", ""),
  ])
  func rejectsMalformedReplies(part: String, replacement: String) {
    #expect(parse(Self.sample.replacing(part, with: replacement)) == nil)
  }

  @Test(arguments: TestRun.seeds(1...2, regressions: [], exploring: 500))
  func damagedRepliesNeverTrapTheTracker(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var tracker = ClusterTracker(configuration: .init(seeds: [Self.origin]))
    var pending: [NodeAddress] = []
    var acceptedCount = 0
    for round in Int64(0)..<300 {
      var bytes = Array(Self.sample.utf8)
      for _ in 0..<random.number(in: 1..<4) {
        let index = random.number(in: bytes.indices)
        let byte = random.oneIn(8) ? UInt8(random.number(in: 0..<256)) : nil
        let replacement = byte ?? random.pick(Array(" \n,:@-[]0189a".utf8))
        bytes.replaceSubrange(index...index, with: random.oneIn(4) ? [] : [replacement])
      }
      guard let table = parse(String(decoding: bytes, as: UTF8.self)), let myself = table.myself
      else { continue }
      acceptedCount += 1
      #expect(table.nodes.allSatisfy { $0.slots.subtracting(.allSlots).isEmpty })
      var reply = ClusterReply(nodeID: myself.id, identity: .init(role: "master", runID: "r"))
      reply.topology = .init(table: table, currentEpoch: 1, isDown: false)
      let event = pending.isEmpty ? ClusterEvent.tick : .answered(pending.removeFirst(), reply)
      for case .probe(let address, _) in tracker.handle(event, nowMilliseconds: round * 200) {
        pending.append(address)
      }
    }
    #expect(acceptedCount > 30 && tracker.view.slots.version > 0)
  }
}
