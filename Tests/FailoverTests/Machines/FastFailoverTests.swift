// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

@Suite struct FastFailoverTests {
  private var input = TrackerInput.serving()
  private var machine = FastFailover()
  private var effects = Effects()

  /// Fails the master's probes, 80 ms apart. Returns which of them led to a failover request.
  private mutating func fail(
    _ count: Int, with failure: ProbeFailure = .refused, replicaOffset: UInt64 = 100
  ) -> [Int] {
    (1...count).filter { _ in
      input.now += 80
      machine.probed(nodeA, .failed(failure), input)
      input.poll(0...2, master: nodeA, flags: .disconnected)
      input.probe(nodeB, .identified(.replicaB(offset: replicaOffset)))
      return machine.update(input, &effects)
    }
  }

  @Test mutating func theThirdRefusalRequestsOneFailover() {
    let requests = fail(6)
    #expect(requests == [3])
    let request = TrackerAction.failOver(
      at: sentinelAddresses[0], id: "id-0", from: nodeA, pause: .replicas([nodeB]))
    #expect(effects.actions.first == request)
  }

  @Test mutating func aTimeoutRestartsTheCount() {
    let requests = fail(2) + fail(1, with: .timedOut) + fail(2)
    #expect(requests.isEmpty)
    #expect(machine.mayBeUnderway(input))
  }

  @Test mutating func laggingReplicaPreventsFastFailoverAndIsLoggedOnce() {
    let requests = fail(25, replicaOffset: 99)
    #expect(requests.isEmpty)
    let reason = "replica \(nodeB) is missing writes"
    #expect(effects.notes == [.fastFailoverRefused(nodeA, reason: reason)])
  }

  /// The wait for an unreachable first sentinel gives other hosts time to ask that one.
  @Test mutating func theWaitForTheFirstSentinelStartsAgainWithEachMaster() {
    input.lose(0...0)
    func requests(by test: inout Self, _ count: Int) -> Int {
      (1...count).count { _ in
        test.input.now += 160
        test.machine.probed(nodeA, .failed(.refused), test.input)
        test.input.poll(1...2, master: nodeA, flags: .disconnected)
        test.input.probe(nodeB, .identified(.replicaB()))
        return test.machine.update(test.input, &test.effects)
      }
    }
    let first = requests(by: &self, 5)
    input.generation = Generation(2, nodeA, .masterA(), at: input.now)
    let (early, late) = (requests(by: &self, 5), requests(by: &self, 3))
    #expect([first, early, late] == [0, 0, 1])
  }

  @Test mutating func theFlappingLimitDoesNotDelayACrash() {
    for _ in 0..<2 { machine.liveMasterReplaced(at: input.now) }
    let requests = fail(6)
    #expect(requests == [3])
  }

  @Test(arguments: [(1, false, true), (2, false, false), (0, true, false)])
  mutating func aFullDiskCausesAFailoverButNoLoop(
    earlierCount: Int, isReplicaFull: Bool, isRequested: Bool
  ) {
    for _ in 0..<earlierCount { machine.liveMasterReplaced(at: input.now) }
    var (master, replica) = (NodeIdentity.masterA(), NodeIdentity.replicaB())
    (master.hasDiskError, replica.hasDiskError) = (true, isReplicaFull)
    let requests = (1...6).filter { _ in
      input.now += 80
      machine.probed(nodeA, .identified(master), input)
      input.poll(0...2, master: nodeA)
      input.probe(nodeB, .identified(replica))
      return machine.update(input, &effects)
    }
    #expect(requests == (isRequested ? [1] : []))
    let request = TrackerAction.failOver(
      at: sentinelAddresses[0], id: "id-0", from: nodeA, pause: .master(nodeA))
    #expect(effects.actions.contains(request) == isRequested)
  }
}
