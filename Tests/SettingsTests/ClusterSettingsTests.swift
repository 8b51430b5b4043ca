// SPDX-License-Identifier: Apache-2.0

import Failover
import Settings
import Testing

struct ClusterSettingsTests {
  private let cluster = "cluster:\n  addresses: [a:7000, b]\n"

  @Test func theAddressMapIsValidated() throws {
    let text = cluster + "redis:\n  addressMap: [a:1=b:2, '[::1]:3=10.0.0.1:4']\n"
    let map = try load(text).redis.addressMap
    #expect(map.map { "\($0.announced) \($0.reachable)" } == ["a:1 b:2", "[::1]:3 10.0.0.1:4"])
    for wrong in ["a:1", "a=b", "a:1=", "a:1=b:2=c:3", "a:1=b:2,a:1=c:3"] {
      #expect(try problems(cluster, flags: [("redis.addressMap", wrong)]).count == 1, "\(wrong)")
    }
    let fixed = try problems("", flags: [("redis.address", "r"), ("redis.addressMap", "a:1=b:2")])
    #expect(fixed.first?.contains("requires Sentinel or a cluster") == true)
  }

  @Test func addressesAreEnough() throws {
    let settings = try load(cluster)
    #expect(settings.cluster.addresses.map(\.description) == ["a:7000", "b:6379"])
    #expect(settings.cluster.databases == .reject)
    #expect(try load("", flags: [("cluster.addresses", "a:7000,b")]) == settings)
  }

  @Test(arguments: [
    ("sentinel.addresses", "s:26379"), ("sentinel.master", "m"), ("redis.address", "r:6379"),
  ])
  func otherTargetsConflict(key: String, value: String) throws {
    let found = try problems(cluster, flags: [(key, value)])
    #expect(found.count == 1)
    #expect(found.first?.contains("\(key): conflicts with cluster.addresses (f.yaml:2)") == true)
  }

  @Test(arguments: ["redis.database", "sessions.database"])
  func anotherDatabaseNeedsFolding(key: String) throws {
    let found = try problems(cluster, flags: [(key, "2")])
    #expect(found.count == 1)
    #expect(found.first?.contains("\(key): a cluster has only database 0") == true)
    #expect(try problems(cluster + "  databases: fold\n", flags: [(key, "2")]) == [])
  }

  @Test func foldingNeedsACluster() throws {
    let found = try problems(minimum + "cluster:\n  databases: fold\n")
    #expect(
      found.first?.contains("cluster.databases: has no effect; set cluster.addresses") == true)
  }

  @Test(arguments: ["splitTransactions", "renameAcrossSlots"])
  func crossingSlotsNeedsACluster(key: String) throws {
    let found = try problems(minimum + "cluster:\n  \(key): true\n")
    #expect(found.first?.contains("cluster.\(key): requires a cluster") == true)
    #expect(try problems(cluster + "  \(key): true\n") == [])
  }

  @Test func changesNeedARestart() throws {
    let other = try load("cluster:\n  addresses: [c]\n  databases: fold\n")
    #expect(
      try load(cluster).difference(to: other).restart == ["cluster.addresses", "cluster.databases"])
  }

  @Test(arguments: ["redis://hunter2:7001", "a:1,rediss://:hunter2@b:2"])
  func aURLIsExplainedButNotShown(value: String) throws {
    let found = try problems("", flags: [("cluster.addresses", value)])
    #expect(found.contains { $0.contains("remove redis://") })
    #expect(!found.joined().contains("hunter2"))
  }
}
