// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Doctor

/// Doctor on Valkey, on servers with disabled commands, and on servers with low limits.
struct HardenedDeploymentTests {
  private func findings(_ change: (inout DeploymentFacts) -> Void) -> [String] {
    var facts = DeploymentFacts.healthy
    (facts.requestBytesMax, facts.replyBytesMax) = (64 << 20, 64 << 20)
    change(&facts)
    return Doctor.examine(facts).map { "\($0.severity.name) \($0.code)" }
  }

  @Test func valkeyFieldsAreRead() {
    let cluster = findings { $0.nodes[0].info["server_mode"] = "cluster" }
    #expect(cluster == ["critical cluster-mode"])
    let node = findings { $0.sentinels[0].info["server_mode"] = "standalone" }
    #expect(node == ["critical not-a-sentinel"])
    let mixed = findings { $0.nodes[0].info["valkey_version"] = "9.1.0" }
    #expect(mixed == ["advice versions-differ"])
  }

  @Test(arguments: ["proto-max-bulk-len", "client-query-buffer-limit"])
  func requestLimitsAreCompared(name: String) {
    let lower = findings { $0.nodes[1].settings[name] = "1048576" }
    let equal = findings { $0.nodes[1].settings[name] = "67108864" }
    #expect(lower == ["warning request-limit"] && equal.isEmpty)
  }

  @Test(arguments: [
    ("1048576 0 0", "warning"), ("0 1048576 10", "warning"), ("1073741824 0 0", "advice"),
  ]) func replyLimitsAreCompared(limit: String, severity: String) {
    let found = findings { $0.nodes[1].settings["client-output-buffer-limit"] = "normal \(limit)" }
    #expect(found == ["\(severity) reply-limit"])
  }

  @Test func skippedChecksAreReported() {
    let config = findings {
      $0.masterName = nil
      $0.nodes[0].absentCommands = ["CONFIG"]
      $0.nodes[0].settingsRefusal = "ERR unknown command 'CONFIG'"
    }
    #expect(config.contains("advice settings-not-asked"))
    let commands = findings { $0.nodes[0].commandsNotAsked = "NOPERM" }
    #expect(commands == ["advice commands-not-asked"])
    let backlog = findings { $0.backlogNeeded = 4096 }
    #expect(backlog == ["advice backlog-not-asked"])
  }

  @Test func twoNamesOfOneMasterAreNotTwoMasters() {
    let found = findings { facts in
      for (index, host) in ["10.0.0.1", "10.0.0.1", "redis-0.redis"].enumerated() {
        facts.sentinels[index].settings.merge(["ip": host, "port": "6379", "runid": "a"]) { $1 }
      }
    }
    #expect(found.isEmpty)
  }
}
