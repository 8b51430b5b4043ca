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

  @Test(arguments: [[], [1]] as [[UInt8]])
  func logoutsOfUsersWithoutSessionsDoNotEvictOtherLogouts(formerEpoch: [UInt8]) throws {
    let folder = try TestDirectory()
    let directory = try StateDirectory(folder.path)
    var real = logout(of: "ann")
    real.members = [Array("s:1f".utf8)]
    let empty = (0..<2500).map { number in
      var empty = logout(of: "\(number)")
      empty.epoch?.former = formerEpoch
      return empty
    }
    let old = RecentLogouts(directory, queue: queue)
    for each in [real] + empty + [real] { old.add(each, isExplicit: true) }
    queue.sync { old.save() }
    let new = RecentLogouts(directory, queue: queue)
    new.load(hasPlainIDs: false)
    let kept: [PendingRevocation] = [real] + empty.suffix(2000) + [real]
    #expect(new.all == kept)
  }

  @Test func theLastLogoutsSurviveACrashDuringAnAppend() throws {
    let folder = try TestDirectory()
    let directory = try StateDirectory(folder.path)
    var expected: [PendingRevocation] = []
    for life in 0..<3 {
      let recent = RecentLogouts(directory, queue: queue)
      recent.load(hasPlainIDs: false)
      #expect(recent.all == expected)
      for each in [logout(of: "ann\(life)"), logout(of: "bob\(life)")] {
        recent.add(each, isExplicit: true)
        queue.sync { expected.append(each) }
      }
      #expect(recent.all == expected)
      _ = try folder.write("logouts", folder.read("logouts") + "\(Int64.max) 1 61:01:02")
    }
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
