// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import Settings
import Testing

struct DurabilitySettingsTests {
  private let address = [(key: "redis.address", value: "r:6379")]

  @Test(arguments: [minimum, "cluster: {addresses: [c]}"])
  func onlyAddressesGiveEveryGuarantee(text: String) throws {
    let settings = try load(text)
    let proxy = settings.gateway.proxy
    #expect(settings.durability.writeRule == .inSync(minReplicas: nil))
    #expect(settings.durability.exactlyOnce && proxy.replay == .strict && proxy.closesSubscribers)
    #expect(settings.failover.usesFastFailover && settings.failover.repointsReplicas)
    #expect(proxy.sessionLeaseMilliseconds > 0 && settings.failover.hostLossMilliseconds == 0)
    #expect(settings.warnings.isEmpty)
  }

  @Test func aFixedAddressGetsOnlyTheDefaultsThatApply() throws {
    let settings = try load("", flags: address)
    #expect(settings.durability.replicas == .connected && !settings.durability.exactlyOnce)
    #expect(
      !settings.failover.usesFastFailover && settings.gateway.proxy.sessionLeaseMilliseconds == 0)
    #expect(try load("durability: {replicas: 2}", flags: address).durability.replicas == .count(2))
  }

  @Test func aLaterValueReplacesInSync() throws {
    let inSync = minimum + "durability: {replicas: in-sync}"
    for value in ["all", "2"] {
      #expect(try !load(inSync, flags: [("durability.replicas", value)]).durability.isInSync)
    }
  }

  @Test func inSyncWithAsynchronousWritesIsWarnedAbout() throws {
    let optOut = minimum + "durability: {mode: async}"
    #expect(try load(optOut).inputWarnings.isEmpty)
    let settings = try load(optOut, flags: [("durability.replicas", "in-sync")])
    #expect(settings.inputWarnings.contains { $0.contains("unless durability.mode is replicated") })
  }

  @Test func aChoiceOfAnotherTopologyIsRefused() throws {
    let found = try problems("durability: {replicas: in-sync}", flags: address)
    #expect(found.count == 1 && found[0].contains("in-sync requires Sentinel or a cluster"))
    let others = try problems(minimum + "durability: {replicas: connected}")
    #expect(others.count == 1 && others[0].contains("connected requires redis.address"))
  }

  @Test func onlyUnsetKeysCountAsChangedDefaults() throws {
    let changed = try load(minimum + "failover: {fastFailover: false}").changedDefaults
    #expect(changed.contains { $0 == ("durability.mode", "async", "replicated") })
    #expect(changed.contains { $0 == ("sessions.dataBytes", "512KiB", "4MiB") })
    #expect(changed.count == 10 && !changed.contains { $0.key == "failover.fastFailover" })
    #expect(try !load("", flags: address).changedDefaults.contains { $0.key.hasSuffix("Once") })
  }
}
