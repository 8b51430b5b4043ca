// SPDX-License-Identifier: Apache-2.0
import Gateway
import Proxy
import Testing

@testable import Settings

/// A name of release 1.3 is an error in every source, and the error says what to do.
struct RemovedKeyTests {
  @Test(arguments: [
    ("pool.shards", "pool.workers"), ("pool.linksPerShard", "pool.linksPerWorker"),
    ("pool.sparesPerShard", "pool.sparesPerWorker"),
    ("pool.leasedPerShard", "pool.leasedPerWorker"),
    ("failover.hasten", "failover.fastFailover"), ("failover.hopeless", "failover.whenImpossible"),
    ("failover.lostPops", "failover.onLostBlockingReply"),
    ("locks.holdMilliseconds", "locks.maxWaitMilliseconds"), ("commands.open", "commands.allow"),
    ("repairs.ttlPrefixes", "rewrites.ttlPrefixes"), ("repairs.ttlSeconds", "rewrites.ttlSeconds"),
    ("repairs.tombstonePrefixes", "rewrites.tombstonePrefixes"),
    ("repairs.tombstoneSeconds", "rewrites.tombstoneSeconds"),
  ])
  func aRenamedKeyNamesItsSuccessor(old: String, new: String) throws {
    let variable = KeyTable.variable(of: old)
    let successor = try #require(KeyTable.byPath[new])
    #expect(
      try problems(minimum, environment: [variable: "1"]) == [
        "environment variable \(variable): unknown key; it is now called \(successor.variable)"
      ])
    #expect(
      try problems(minimum, flags: [(old, "1")])
        == ["flag \(old): unknown key; it is now called \(new)"])
    let parts = old.split(separator: ".")
    let (name, current) = parts[0] == "repairs" ? ("repairs", "rewrites") : (old, new)
    #expect(
      try problems(minimum + "\(parts[0]): {\(parts[1]): 1}")
        == ["f.yaml:4: unknown key \(name); it is now called \(current)"])
  }

  @Test func aSavedListingNamesOnlyTheLinesToChange() throws {
    let listing = """
      redis.address: 10.0.0.1:6379  # flag --redis
      metrics.legacyLabels: false  # default
      # older names
      pool.shards: 1  # default
      """
    #expect(
      try problems(listing) == [
        "f.yaml:2: unknown key metrics.legacyLabels; it no longer exists, so remove it",
        "f.yaml:4: unknown key pool.shards; it is now called pool.workers",
      ])
  }

  @Test func theTwoLimitsOfDedicatedConnectionsAreIndependent() throws {
    let settings = try load(minimum + "pool: {leasedPerWorker: 9}")
    #expect(settings.gateway.proxy.blockingMax == 2048)
    #expect(settings.changedDefaults.contains { $0 == ("pool.blockingPerWorker", "0", "2048") })
  }
}
