// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import Testing
import Wording

@testable import holdfast

extension CommandLineTests {
  /// The master that these options select, or the error.
  private func switchedMaster(_ options: String) throws -> String {
    func shard(_ master: String, _ slots: String, _ state: String) -> RESPValue {
      RESPValue.fields([
        ("master", .text(master)), ("slots", .text(slots)), ("slot-count", .integer(1)),
        ("state", .text(state)),
      ])
    }
    let shards: [RESPValue] = [
      shard("a:1", "0-99 200", "serving"), shard("b:1", "100-199", "serving"),
      shard("c:1", "300", "waiting"),
    ]
    let status = RESPValue.fields([("mode", .text("cluster")), ("shards", .array(shards))])
    let command = try #require(parse("switchover \(options)") as? Switchover)
    do { return try command.shardMaster(in: Fields(status)) } catch { return "\(error)" }
  }

  @Test(arguments: [("--slot 200", "a:1"), ("--slot 199", "b:1"), ("--master b:1", "b:1")])
  func aShardIsNamedByItsMasterOrASlot(options: String, master: String) throws {
    let chosen = try switchedMaster(options)
    #expect(chosen == master)
  }

  @Test(arguments: ["", "--slot 201", "--master d:1"])
  func withoutAShardTheErrorListsThem(options: String) throws {
    let message = try switchedMaster(options)
    #expect(message.contains("Name a shard") && message.contains("100-199"))
  }

  @Test func aSwitchoverIgnoresOutagesAndOtherShards() {
    func isAwaited(_ kind: String, _ old: String) -> Bool {
      let report = RESPValue.fields([("kind", .text(kind)), ("old", .text(old))])
      return Switchover.isFailover(Fields(report), from: "a:1")
    }
    #expect(isAwaited("planned", "a:1"))
    #expect(!isAwaited("outage", "a:1"))
    #expect(!isAwaited("crash", "b:1"))
  }

  @Test func aShardWithoutAMasterCannotSwitchOver() throws {
    let message = try switchedMaster("--slot 300")
    #expect(message.contains("no confirmed master"))
  }
}
