// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Proxy
import Settings

/// The settings of the file that `holdfast init` replaces. Each is either kept or named in a
/// warning.
struct PreviousSettings: Sendable {
  /// These come only from the arguments, because `init` has tested the connections with those.
  private static let connectionKeys: [String] =
    [
      "sentinel.addresses", "sentinel.master", "cluster.addresses", "redis.address",
      "redis.addressMap",
    ]
    + [
      "username", "passwordFile", "tls.enabled", "tls.caFile", "tls.certificateFile", "tls.keyFile",
      "tls.serverName",
    ]
    .flatMap { (name: String) -> [String] in ["sentinel.\(name)", "redis.\(name)"] }

  private(set) var settings = Settings()
  private var entries: [Draft.Entry] = []
  private var problems: [String] = []

  init() {}

  /// Reads a file, which need not exist.
  init(file: String) { (settings, entries, problems) = Draft.read(file: file) }

  /// `listen.path`, unless it has its default.
  var socket: String? {
    settings.listen.path == Settings().listen.path ? nil : settings.listen.path
  }

  /// Whether the file turns a feature on or off; nil if it does not mention it.
  func isOn(_ feature: Feature) -> Bool? {
    entries.first { $0.key == feature.key }.map { $0.value != feature.optOut.value }
  }

  /// The file's value of a setting, which takes precedence over a feature's.
  func value(of key: String) -> String? { entries.first { $0.key == key }?.value }

  /// The new file's limit if `init` turns host loss detection on.
  var hostLossMilliseconds: Int64 {
    max(settings.failover.hostLossMilliseconds, HostLossTiming.recommendedMilliseconds)
  }

  /// The new file's rule if `init` turns durability on.
  var replicatedWriteRule: Redundancy.WriteRule {
    var durability = settings.durability
    durability.mode = .replicated
    if durability.replicas == .connected { durability.replicas = .inSync }
    return durability.writeRule
  }

  /// The settings that neither the arguments nor a change of topology override.
  func kept(for target: Target, _ request: SetupRequest) -> [Draft.Entry] {
    let hadFailover = !settings.sentinel.addresses.isEmpty || settings.cluster.isEnabled
    let removed = Feature.allCases.filter { feature in
      feature.isOff(without: request.declined) && isOn(feature) != false
        || hadFailover && !Feature.recommended(for: target.kind).contains(feature)
    }
    var keys = Self.connectionKeys + removed.flatMap(\.settings).map(\.key)
    keys += request.chosen.filter { isOn($0) == false }.map(\.key)
    if request.hasSafeRestarts { keys.append("failover.safeRestarts") }
    if hadFailover, target.kind == .single { keys.append("failover.sessionLeaseMilliseconds") }
    // The replicas of one kind of deployment cannot be chosen in another.
    if removed.contains(.durability) || settings.durability.replicas == .connected {
      keys.append("durability.replicas")
    }
    if target.namedDatabase != nil { keys.append("redis.database") }
    if request.listen != nil { keys.append("listen.path") }
    var sections = target.usesTLS ? [] : ["sentinel.tls.", "redis.tls."]
    if target.kind != .sentinel, !settings.sentinel.addresses.isEmpty {
      sections.append("sentinel.")
    }
    if target.kind != .cluster { sections.append("cluster.") }
    return entries.filter { entry in
      !keys.contains(entry.key) && !sections.contains { entry.key.hasPrefix($0) }
    }
  }

  func keys(differingFrom other: PreviousSettings) -> [String] {
    (entries + other.entries).map(\.key).withoutDuplicates.filter {
      value(of: $0) != other.value(of: $0)
    }
  }

  /// Names what the new file has lost or changed.
  func warnings(after new: PreviousSettings) -> [String] {
    let changes = entries.filter { !new.entries.contains($0) }.compactMap { old -> String? in
      if let entry = new.entries.first(where: { $0.key == old.key }) {
        return "Changed \(old.key) from \(old.value) to \(entry.value)."
      }
      return old.isDefault ? nil : "Removed \(old.key), which was \(old.value)."
    }
    return changes + problems.map { "Could not keep an invalid part of the previous file: \($0)" }
  }
}
