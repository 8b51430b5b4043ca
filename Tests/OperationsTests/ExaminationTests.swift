// SPDX-License-Identifier: Apache-2.0
import Doctor
import RESP
import Testing

@testable import Monitor

/// What servers answer when `holdfast doctor` has them asked.
struct ExaminationTests {
  /// Asked at 10,000 ms, answered by 12,000: its clock may have been anything between.
  @Test(arguments: [
    (9_000, -1_000), (10_000, 0), (11_000, 0), (12_000, 0), (12_700, 700),
  ]) func slowReplyIsNotClockSkew(server: Int64, skew: Int64) {
    var report = DeploymentFacts.Server(host: "10.0.0.1", port: 6379)
    report.readInfo(.text("server_time_usec:\(server * 1000)\r\n"), asked: 10_000, now: 12_000)
    #expect(report.skewMilliseconds == skew)
  }

  private static let denied = RESPValue.text("This user has no permissions to run the command")
  private static let absent = RESPValue.error("ERR Command 'X' not found")

  private static func answers(_ changed: [String: RESPValue]) -> [RESPValue] {
    [denied]
      + (TopologyMonitor.needs + TopologyMonitor.sentinelNeeds).map {
        changed[$0.name] ?? .text("OK")
      }
  }

  @Test func absentCommandIsNotMissingPermission() {
    let answers = Self.answers([
      "WAIT": Self.denied, "EVALSHA": Self.absent, "SLAVEOF": Self.absent, "CONFIG": Self.denied,
    ])
    var node = DeploymentFacts.Server(host: "10.0.0.1", port: 6379)
    node.readPermissions(answers)
    #expect(node.missingPermissions == ["WAIT"] && node.absentCommands == ["EVALSHA", "SLAVEOF"])
    #expect(node.mayPublishAsSentinel == false && node.permissionsNotAsked == nil)
  }

  @Test func unexpectedErrorLeavesPermissionsUnknown() {
    let text = "ERR Unknown subcommand or wrong number of arguments for 'DRYRUN'."
    for (answers, reason) in [([RESPValue.error(text), .error(text)], text), ([], "no answer")] {
      var node = DeploymentFacts.Server(host: "10.0.0.1", port: 6379)
      node.readPermissions(answers)
      #expect(node.permissionsNotAsked == reason && node.missingPermissions == nil)
    }
  }
}
