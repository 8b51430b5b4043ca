// SPDX-License-Identifier: Apache-2.0
import Dispatch
import Sessions
import TestSupport
import Testing

@testable import Gateway

@Suite struct RecentLogoutsTests {
  private let queue = DispatchQueue(label: "test")

  private func logout(of user: String) -> PendingRevocation {
    PendingRevocation(members: [], epoch: .init(user: Array(user.utf8), former: [1], current: [2]))
  }

  @Test func aLogoutSurvivesManyLoginsAndARestart() throws {
    let folder = try TestDirectory()
    let directory = try StateDirectory(folder.path)
    let old = RecentLogouts(directory, queue: queue)
    old.add(logout(of: "ann"), isExplicit: true)
    for number in 0..<2500 { old.add(logout(of: "\(number)"), isExplicit: false) }
    queue.sync { old.save() }
    let new = RecentLogouts(directory, queue: queue)
    new.load(hasPlainIDs: false)
    #expect(new.all == [logout(of: "ann")] + (500..<2500).map { logout(of: "\($0)") })
    #expect(folder.read("logouts").hasPrefix("holdfast-logouts 1\n"))
  }

  @Test func oldAndDamagedLinesAreSkipped() throws {
    let folder = try TestDirectory()
    let lines = ["1", "\(Int64.min)", "x", "\(Int64.max)"].map { "\($0) 1 61:01:02\n" }
    _ = try folder.write("logouts", "holdfast-logouts 1\n5\n" + lines.joined())
    let recent = RecentLogouts(try StateDirectory(folder.path), queue: queue)
    recent.load(hasPlainIDs: false)
    #expect(recent.all == [logout(of: "a")])
  }
}
