// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Gateway

@Suite struct PlacementTests {
  @Test func singleWorkerServesAllClients() {
    let placement = Placement(workerCount: 1)
    for _ in 0..<5 { #expect(placement.chooseWorker(acceptedBy: 0) == 0) }
  }

  @Test func spreadsClientsEvenlyAcrossWorkers() {
    let placement = Placement(workerCount: 3)
    var counts = [0, 0, 0]
    for _ in 0..<30 { counts[placement.chooseWorker(acceptedBy: 1)] += 1 }
    #expect(counts == [10, 10, 10])
  }

  @Test func acceptingWorkerWinsTies() {
    let placement = Placement(workerCount: 2)
    #expect(placement.chooseWorker(acceptedBy: 1) == 1)
    placement.clientGone(1)
    #expect(placement.chooseWorker(acceptedBy: 0) == 0)
  }

  @Test func newClientsGoToLeastLoadedWorker() {
    let placement = Placement(workerCount: 2)
    for _ in 0..<8 { _ = placement.chooseWorker(acceptedBy: 0) }
    for _ in 0..<3 { placement.clientGone(1) }
    #expect((0..<3).map { _ in placement.chooseWorker(acceptedBy: 0) } == [1, 1, 1])
  }
}
