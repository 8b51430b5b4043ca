// SPDX-License-Identifier: Apache-2.0
import Settings
import Testing

struct DurabilitySettingsTests {
  private let inSync = "durability:\n  mode: replicated\n  replicas: in-sync\n"

  @Test func aLaterValueReplacesInSync() throws {
    #expect(try load(minimum + inSync).durability.isInSync)
    for value in ["all", "2"] {
      #expect(
        try !load(minimum + inSync, flags: [("durability.replicas", value)]).durability.isInSync)
    }
  }

  @Test func withoutTheModeItIsWarnedAbout() throws {
    let settings = try load(minimum, flags: [("durability.replicas", "in-sync")])
    #expect(settings.inputWarnings.contains { $0.contains("unless durability.mode is replicated") })
  }

  @Test func aFixedAddressIsRefused() throws {
    let found = try problems(inSync, flags: [("redis.address", "r:6379")])
    #expect(found.count == 1 && found[0].contains("in-sync requires Sentinel or a cluster"))
  }
}
