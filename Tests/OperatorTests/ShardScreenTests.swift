// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing
import Wording

@testable import holdfast

struct ShardScreenTests {
  private var status: Fields {
    func shard(_ index: Int, _ state: String, _ slots: String, _ replicas: [RESPValue]) -> RESPValue
    {
      .fields([
        ("shard", .count(index)), ("master", .text("m\(index):1")), ("state", .text(state)),
        ("slots", .text(slots)), ("slot-count", .count(slots.isEmpty ? 0 : 8000)),
        ("replicas", .array(replicas)),
      ])
    }
    let replica = RESPValue.fields([("address", .text("r:1")), ("failure", .text("timed out"))])
    let shards = [
      shard(0, "serving", "0-7999", [replica]), shard(1, "waiting", "1 3 5 7-8003", []),
      shard(2, "serving", "", []),
    ]
    return Fields(
      .fields([
        ("mode", .text("cluster")), ("state", .text("waiting")), ("reason", .text("shard 1")),
        ("waiting", .count(0)), ("nodes-reachable", .count(2)), ("nodes-known", .count(4)),
        ("slots-assigned", .count(16_000)), ("shards", .array(shards)),
      ]))
  }

  @Test func shardsReplaceSentinelsAndReplicas() {
    let text = StatusScreen().text(status)
    let lines = text.split(separator: "\n").map { $0.split(separator: " ").joined(separator: " ") }
    #expect(lines.contains("0 m0:1 serving 0-7999 r:1 (unreachable)"))
    #expect(lines.contains("1 m1:1 waiting 8000 in 4 ranges none"))
    #expect(lines.contains("2 m2:1 serving none none"))
    #expect(text.contains("hash slots without a shard: 384"))
    #expect(!text.lowercased().contains("sentinel"))
  }

  @Test(arguments: [(16_380, "some keys are unavailable"), (16_384, "may not be possible")])
  func aRiskNamesItsEffect(assigned: Int, effect: String) {
    let reply = RESPValue.fields([
      ("mode", .text("cluster")), ("state", .text("serving")), ("risk", .text("the cause")),
      ("slots-assigned", .count(assigned)),
    ])
    let text = StatusScreen().text(Fields(reply))
    #expect(text.contains("\(effect): the cause") && !text.contains("PROBLEM"))
  }

  @Test func recentFailoversNameTheirShard() {
    let report = RESPValue.fields([
      ("shard", .count(7)), ("kind", .text("crash")), ("outcome", .text("switched")),
    ])
    let reply = RESPValue.fields([("mode", .text("cluster")), ("failovers", .array([report]))])
    let text: String = StatusScreen().text(Fields(reply)).split(separator: " ").joined(
      separator: " ")
    #expect(text.contains("STARTED SHARD KIND") && text.contains(" 7 crash switched"))
  }

  @Test func aReplicaShowsItsLag() {
    let replica = RESPValue.fields([
      ("address", .text("r:1")), ("linked", .boolean(true)), ("promotable", .boolean(true)),
      ("behind-bytes", .integer(2048)),
    ])
    let shard = RESPValue.fields([("replicas", .array([replica]))])
    let reply = RESPValue.fields([("mode", .text("cluster")), ("shards", .array([shard]))])
    #expect(StatusScreen().text(Fields(reply)).contains("r:1 (lag 2.0 KiB)"))
  }

  @Test func acceptingAClusterShowsBothClusters() {
    func masters(_ id: String) -> RESPValue {
      .array([.fields([("id", .text(id)), ("address", .text("m:1"))])])
    }
    let older: [(String, RESPValue)] = [
      ("seed", .text("s:1")), ("masters", .array([.text("m:1")])),
    ]
    let added: [(String, RESPValue)] = [
      ("current-masters", masters("old")), ("new-masters", masters("new")),
    ]
    let expected = """
      Current cluster (0 of 1 shard serving):
        MASTER  NODE ID
        m:1     old
      New cluster (found at s:1):
        MASTER  NODE ID
        m:1     new

      """
    #expect(Cluster.Accept.comparison(Fields(.fields(older + added))) == expected)
    #expect(Cluster.Accept.comparison(Fields(.fields(older))).hasSuffix("the masters m:1.\n"))
  }

  @Test func theSummaryCountsShardsWithSlots() {
    #expect(
      StatusScreen().line(status)
        .hasSuffix("; 1 of 2 shards serving, 0 waiting, 2 of 4 nodes reachable\n"))
  }
}
