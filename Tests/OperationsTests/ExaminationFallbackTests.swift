// SPDX-License-Identifier: Apache-2.0
import Doctor
import Foundation
import RESP
import TestSupport
import Testing

@testable import Operations
@testable import Monitor

/// What doctor learns when commands or files are hidden, or a server has several addresses.
struct ExaminationFallbackTests {
  private typealias Server = DeploymentFacts.Server

  @Test func everyCommandOfTheScriptsIsChecked() throws {
    let directory = Project.path("Sources/Core/Sessions")
    var called: Set<String> = []
    for file in try FileManager.default.subpathsOfDirectory(atPath: directory)
    where file.hasSuffix(".swift") {
      let parts = try Project.text("Sources/Core/Sessions/\(file)").components(
        separatedBy: "call('")
      // The scripts tolerate the failure of a `pcall`.
      for (before, after) in zip(parts, parts.dropFirst()) where !before.hasSuffix("p") {
        called.insert(String(after.prefix { $0 != "'" }))
      }
    }
    #expect(called.contains("PEXPIRE"))
    #expect(called.subtracting(TopologyMonitor.neededCommands).sorted() == [])
  }

  @Test func aDeniedTrialKeyIsNotAMissingPermission() {
    let denied = RESPValue.text("User u has no permissions to access the 'holdfast:doctor' key")
    let needs = TopologyMonitor.needs + TopologyMonitor.sentinelNeeds
    var node = Server(host: "a", port: 1)
    node.readPermissions([denied] + needs.map { $0.name == "HSET" ? denied : .text("OK") })
    #expect(node.missingPermissions == [])
  }

  @Test func commandInfoFindsRenamedCommands() {
    let names = TopologyMonitor.neededCommands
    var node = Server(host: "a", port: 1)
    node.readCommands(names.map { .array([$0 == "DEL" ? .null : .array([.text($0)])]) })
    #expect(node.absentCommands == ["DEL"] && node.commandsNotAsked == nil)
    node.readCommands(names.map { _ in .error("NOPERM") })
    #expect(node.commandsNotAsked == "NOPERM")
  }

  @Test func aServerWithTwoAddressesCountsOnce() {
    var dead = Server(host: "old", port: 1)
    dead.failure = "refused"
    let servers = Server.distinct([
      ("a", dead), ("b", Server(host: "name", port: 1)), ("a", Server(host: "new", port: 1)),
      ("b", Server(host: "ip", port: 1)), (nil, dead), (nil, dead),
    ])
    #expect(servers.map(\.host) == ["new", "name", "old", "old"])
  }

  @Test func theBacklogLimitIsKnownWithoutProc() throws {
    let measured = try #require(HostLimits.measuredBacklogMax)
    #expect(measured == HostLimits.backlogMax)
  }

  @Test func memoryLimitsOfAncestorsAndOfCgroupV1Count() {
    let nested = [
      "/proc/self/cgroup": ["0::/web.slice/h.service"],
      "/sys/fs/cgroup/web.slice/memory.max": ["100"],
      "/sys/fs/cgroup/web.slice/h.service/memory.max": ["max"],
    ]
    #expect(HostLimits.memoryBytesMax(reading: { nested[$0] ?? [] }) == 100)
    let legacy = [
      "/proc/self/cgroup": ["3:cpu:/", "2:memory:/docker/a", "0::/"],
      "/sys/fs/cgroup/memory/memory.limit_in_bytes": ["200"],
    ]
    #expect(HostLimits.memoryBytesMax(reading: { legacy[$0] ?? [] }) == 200)
  }
}
