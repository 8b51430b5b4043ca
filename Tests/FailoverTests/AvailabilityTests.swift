// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

@Suite struct AvailabilityTests {
  @Test func accumulatesTimeWithoutMasterAndTimeFenced() {
    func view(_ state: MasterView.State, isFenced: Bool = false) -> MasterView {
      MasterView(
        generation: 1, address: nil, runID: nil, state: state,
        fence: isFenced ? Fence(number: 1, reason: "", sinceMilliseconds: 0) : nil)
    }
    let waiting = MasterView.State.waiting(reason: "a")
    let serving = MasterView.State.serving(isProvisional: false)
    let steps: [(at: Int64, view: MasterView, since: Int64, without: Int64, fenced: Int64)] = [
      (100, view(waiting), 100, 0, 0),
      (300, view(.waiting(reason: "b")), 100, 200, 0),
      (400, view(serving), 400, 300, 0),
      (1000, view(serving, isFenced: true), 400, 300, 0),
      (1200, view(.serving(isProvisional: true), isFenced: true), 400, 300, 200),
      // Without a master nobody says that only writes wait.
      (1300, view(waiting, isFenced: true), 1300, 300, 300),
      (1500, view(.failoverImpossible(reason: "c")), 1300, 500, 300),
      (1600, view(serving), 1600, 600, 300),
      (9000, view(serving), 1600, 600, 300),
    ]
    var availability = Availability()
    #expect(availability.sinceMilliseconds == nil)
    for step in steps {
      availability.update(step.view, nowMilliseconds: step.at)
      #expect(availability.sinceMilliseconds == step.since, "at \(step.at)")
      #expect(availability.withoutMaster(at: step.at) == step.without, "at \(step.at)")
      #expect(availability.fenced(at: step.at) == step.fenced, "at \(step.at)")
    }
    availability.update(view(waiting), nowMilliseconds: 10_000)
    #expect(availability.withoutMaster(at: 10_500) == 1100, "what passes now counts")
    #expect(availability.withoutMaster(at: 9_990) == 600, "who has asked before is told no less")
  }
}
