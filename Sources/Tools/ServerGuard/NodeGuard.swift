// SPDX-License-Identifier: Apache-2.0
import Failover
import NIOCore
import Settings
import Setup

struct GuardError: Error, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}

/// The result of one attempt to prepare a start or a stop, with a message for the operator.
enum Attempt {
  case done(String)
  case waiting(String)
  /// Waiting is unlikely to help, so only a few more attempts follow.
  case failing(String)
  /// The attempt has only collected facts for the next one.
  case again
}

/// The guard's steps on one topology.
protocol GuardedTopology: Sendable {
  /// - Parameter location: Where to read the time marks of running nodes.
  func situation(_ disk: DiskState, markAt location: MarkLocation?) async throws -> StartSituation
  func promote(_ replica: NodeAddress, replacing master: NodeAddress) async throws
  /// Why the guard could not work with the servers as they are now. Changes nothing.
  func problems() async throws -> [String]
  /// Throws if further attempts would not help.
  func handOver(until deadline: ContinuousClock.Instant) async throws -> Attempt
}

/// Keeps a Redis node from stopping as a master, and from starting ahead of newer data.
package struct NodeGuard: Sendable {
  /// The node's file or Holdfast's settings cannot be used.
  package struct ConfigurationError: Error, CustomStringConvertible {
    package let description: String

    init(_ cause: any Error) { description = "\(cause)" }
  }

  /// A file in the data directory that allows one start without any check.
  package static let overrideName = "holdfast-force-start"

  private static let retryInterval = Duration.milliseconds(250)
  private static let failingTime = Duration.seconds(2)
  private static let reminderInterval = Duration.seconds(30)

  let node: NodeFile
  let log: @Sendable (String) -> Void
  private let settingsFile: String?
  private let environment: [String: String]

  package init(
    nodeFile: String, settingsFile: String?, _ environment: [String: String],
    log: @escaping @Sendable (String) -> Void
  ) throws {
    let node = try Result { try NodeFile(path: nodeFile) }.mapError(ConfigurationError.init).get()
    (self.node, self.log) = (node, log)
    (self.settingsFile, self.environment) = (settingsFile, environment)
  }

  /// Reads the settings and their password files. Throws a ``ConfigurationError``.
  func topology(of node: NodeFile) throws -> any GuardedTopology {
    try Result { try readTopology(of: node) }.mapError(ConfigurationError.init).get()
  }

  func readSettings() throws -> Settings {
    try Settings.load(file: settingsFile, environment: environment, flags: [])
  }

  private func readTopology(of node: NodeFile) throws -> any GuardedTopology {
    let settings = try readSettings()
    let (redis, sentinel) = (settings.redis, settings.sentinel)
    guard redis.address == nil else {
      throw GuardError("The guard needs Sentinel or a cluster, but redis.address is set.")
    }
    guard node.isCluster == settings.cluster.isEnabled else {
      throw GuardError(
        "Only one of \(node.path) and Holdfast's configuration is for a cluster. Check --config.")
    }
    let login = try ServerAccess.login(redis.username, redis.passwordFile, "redis.passwordFile")
    let nodes = Servers(
      try ServerAccess.probe(login, redis.tls, redis.addressMap),
      beacons: try ServerAccess.probe(nil, redis.tls, redis.addressMap))
    if node.isCluster {
      return ClusterGuard(
        file: node, seeds: settings.cluster.addresses, usesTLS: redis.tls.enabled, nodes: nodes)
    } else {
      guard (try? System.enumerateDevices()) != nil else {
        throw GuardError("Cannot list this host's addresses. Allow AF_NETLINK in the unit.")
      }
      let login =
        try ServerAccess.login(sentinel.username, sentinel.passwordFile, "sentinel.passwordFile")
      return SentinelGuard(
        file: node, masterName: sentinel.master, seeds: sentinel.addresses,
        usesTLS: redis.tls.enabled, nodes: nodes,
        sentinels: Servers(try ServerAccess.probe(login, sentinel.tls, redis.addressMap)),
        avoidsSlowNodes: settings.failover.avoidsSlowNodes,
        areWritesInSync: settings.durability.isInSync)
    }
  }

  /// Returns when the node may start.
  ///
  /// - Parameter silenceLimit: How long to wait for a silent node, if the others should have every
  ///   acknowledged write; nil for no limit.
  package func beforeStart(silenceLimit: Duration?) async throws -> String {
    let start = NodeStart(self, silenceLimit: silenceLimit)
    return try await repeating(until: nil, reminder: { start.advice }, start.attempt)
  }

  package func beforeStop(timeout: Duration) async throws -> String {
    defer { DataFiles(of: node).recordStop() }
    // systemd sets this variable if it runs the stop commands after Redis has exited by itself.
    if environment["EXIT_CODE"] == nil { DataFiles(of: node).forgetStart() }
    let (topology, deadline) = (try topology(of: node), ContinuousClock.now + timeout)
    do {
      return try await repeating(until: deadline, reminder: nil) {
        try await topology.handOver(until: deadline)
      }
    } catch {
      throw GuardError("The handover did not finish: \(error).")
    }
  }

  private func repeating(
    until deadline: ContinuousClock.Instant?, reminder: (() -> String)?,
    _ attempt: () async throws -> Attempt
  ) async throws -> String {
    var logged: Set<String> = []
    var remindedAt = ContinuousClock.now
    var failingSince: ContinuousClock.Instant?
    while true {
      switch try await attempt() {
      case .done(let message): return message
      case .again: try await Task.sleep(for: Servers.pollInterval)
      case .failing(let reason):
        let since = failingSince ?? .now
        if since.duration(to: .now) >= Self.failingTime { throw GuardError(reason) }
        failingSince = since
        try await Task.sleep(for: Self.retryInterval)
      case .waiting(let reason):
        failingSince = nil
        if let deadline, .now >= deadline { throw GuardError(reason) }
        let isReminderDue = remindedAt.duration(to: .now) >= Self.reminderInterval
        if isReminderDue { (logged, remindedAt) = ([], .now) }
        if logged.insert(reason).inserted { log("Waiting: \(reason).") }
        if isReminderDue, let reminder { log(reminder()) }
        try await Task.sleep(for: Self.retryInterval)
      }
    }
  }
}
