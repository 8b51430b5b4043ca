// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import Testing

@testable import Proxy

/// One worker with two upstreams. The clock stands still unless a test moves it, so a reply proves
/// that its request did not wait.
@Suite struct UpstreamTests {
  private let rig: Rig
  private let first = FakeMaster(port: 7001)
  private let second = FakeMaster(port: 7101)
  private let affected: FakeClient
  private let other: FakeClient

  init() {
    rig = Rig(routing: Routing(count: 2) { UpstreamID(Int($0?.uid ?? 0)) })
    rig.serve(first)
    rig.masters[second.port] = second
    var view = MasterView(
      generation: 1, address: NodeAddress(host: "127.0.0.1", port: second.port),
      runID: second.runID, state: .serving(isProvisional: false))
    view.setHealthyReplicas(FakeMaster.replicas(count: 2), isCluster: false)
    rig.worker.masterChanged(view, at: UpstreamID(1), nowMilliseconds: rig.now)
    rig.pump()
    affected = rig.connect()
    other = rig.connect(Peer(pid: 1, uid: 1, gid: 1))
  }

  private func expectOtherIsServed(_ value: String, _ location: SourceLocation = #_sourceLocation) {
    let replies = rig.send(other, "SET b \(value)", "GET b", "MULTI", "GET b", "EXEC")
    #expect(replies == ["+OK", value, "+OK", "+QUEUED", "[\(value)]"], sourceLocation: location)
  }

  @Test func aFailoverDoesNotDelayTheOtherUpstream() throws {
    #expect(rig.send(affected, "SET a 0") == ["+OK"])
    expectOtherIsServed("before")
    let connection = try #require(rig.worker.clients[other.id]?.link?.id)

    first.isFrozen = true
    #expect(rig.send(affected, "SET a 1") == [])
    expectOtherIsServed("frozen")

    rig.fence()
    #expect(rig.send(affected, "SET a 2") == [])
    expectOtherIsServed("fenced")

    rig.announce(.waiting(reason: "a failover"))
    rig.isReachable = { [first] in $0 != first.port }
    rig.cut(first)
    rig.advance(1_000)
    expectOtherIsServed("waiting")
    #expect(affected.replies() == [] && rig.worker.statistics.waiting == 1)

    let promoted = FakeMaster(port: 7002)
    rig.serve(promoted)
    #expect(affected.replies() == ["+OK", "+OK"])
    expectOtherIsServed("promoted")

    #expect(promoted.log.filter { $0.hasPrefix("SET") } == ["SET a 1", "SET a 2"])
    #expect(!second.log.contains { $0.hasPrefix("SET a") })
    #expect(rig.worker.isCurrent(connection), "the other upstream keeps its shared connection")
    #expect(rig.upstream.meter.failover.resent == 1)
    let untouched = rig.worker.router[UpstreamID(1)].meter.counts
    #expect(untouched.resent == 0 && untouched.longestWaitMilliseconds == 0)
    rig.expectNothingHeld()
    #expect(rig.worker.miscounts == [])
  }

  @Test func anImpossibleFailoverFailsOnlyItsOwnClients() {
    rig.announce(.failoverImpossible(reason: "no replica"))
    #expect(rig.send(affected, "GET a").first?.hasPrefix("-NOMASTER") == true)
    expectOtherIsServed("1")
  }

  @Test func aSpareConnectionIsNeverOfferedToAnotherUpstreamsClient() {
    rig.isReachable = { [first] in $0 != first.port }
    rig.cut(first)
    #expect(rig.send(affected, "WATCH a") == [])
    expectOtherIsServed("1")
    rig.advance(200)
    #expect(affected.replies() == [] && !second.log.contains("WATCH a"))
    rig.isReachable = { _ in true }
    rig.advance(2_000)
    #expect(affected.replies() == ["+OK"] && first.log.contains("WATCH a"))
  }
}
