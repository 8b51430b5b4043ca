// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Settings
import TestSupport
import Testing

@testable import Setup

/// What `holdfast init --force` does with the settings of the file that it replaces.
struct PreviousSettingsTests {
  private static let servers = "sentinel: {addresses: [a, b], master: m}\n"

  /// Rewrites a file for a deployment without replicas, and checks that the result is valid.
  private func rewrite(
    _ text: String, address: String = "a,b/m", declining declined: Set<Feature> = []
  ) throws -> (settings: Settings, warnings: [String]) {
    let folder = try TestDirectory()
    var request = SetupRequest(addresses: [address])
    request.declined = declined
    request.previous = PreviousSettings(file: try folder.write("old.yaml", text))
    let target = try Target(request)
    var facts = DeploymentFacts()
    facts.masterName = target.master
    let settings = Recommendation(facts, request: request, usesTLS: false).settings
    let path = try folder.write(
      "new.yaml", ConfigurationText(request: request, target: target, settings: settings).yaml)
    return (
      try Settings.load(file: path, environment: [:], flags: []),
      request.previous.warnings(after: PreviousSettings(file: path))
    )
  }

  @Test func keepsSettingsInEverySpelling() throws {
    let text = """
      sentinel: {addresses: 'redis+sentinel://a,b/m/3'}
      sessions: {prefix: 'shop:'}
      commands: {allow: [FLUSHDB, CONFIG SET]}
      rewrites: {tombstonePrefixes: ['a,b:', '#']}
      advanced: {limits: {clients: 777}}
      failover: {fastFailover: true, hostLossMilliseconds: 1500, repointReplicas: false}
      durability: {mode: replicated, replicas: all}
      """
    let (settings, warnings) = try rewrite(text)
    #expect(warnings == [])
    #expect(settings.failover.hostLossMilliseconds == 1500 && !settings.failover.repointsReplicas)
  }

  @Test func keepsEveryKeyOfAFullListing() throws {
    let folder = try TestDirectory()
    let listing = try Settings.explain(
      file: folder.write("f.yaml", Self.servers), environment: [:], flags: [])
    #expect(try rewrite(listing).warnings == [])
  }

  @Test func keepsDurabilityWhileReplicasAreDownUnlessDeclined() throws {
    let text = Self.servers + "durability: {mode: replicated, replicas: in-sync}"
    #expect(try rewrite(text).settings.durability.isInSync)
    #expect(
      try rewrite(text, declining: [.durability]).warnings.contains(
        "Changed durability.mode from replicated to async."))
  }

  @Test func keepsAnExplicitOffValueOfADeclinedFeature() throws {
    let folder = try TestDirectory()
    let text = Self.servers + "durability: {mode: replicated, exactlyOnce: false}"
    let previous = PreviousSettings(file: try folder.write("f.yaml", text))
    var request = SetupRequest(addresses: ["a,b/m"])
    request.declined = [.durability]
    let kept = previous.kept(for: try Target(request), request).map(\.key)
    #expect(kept == ["durability.exactlyOnce"])
  }

  @Test(arguments: [
    ("redis: {username: ann}", "a,b/m", "Removed redis.username, which was ann."),
    ("redis: {database: 1}", "a,b/m/2", "Changed redis.database from 1 to 2."),
    ("failover: {avoidSlowNodes: true}", "redis://a", "Removed failover.avoidSlowNodes"),
    ("", "redis+cluster://a", "Removed sentinel.master"),
    ("sessions: {prefx: a}", "a,b/m", "unknown key sessions.prefx"),
    ("limits: {clients: many}", "a,b/m", "limits.clients: invalid value"),
  ]) func namesEachSettingThatIsNotKept(text: String, address: String, warning: String) throws {
    let warnings = try rewrite(Self.servers + text, address: address).warnings
    #expect(warnings.contains { $0.contains(warning) }, "\(warnings)")
  }
}
