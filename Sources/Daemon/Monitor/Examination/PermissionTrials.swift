// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import RESP

/// Finds out which permissions a server denies, for doctor and `holdfast init`.
package enum PermissionTrials {
  /// Asks `ACL DRYRUN`. If the server lacks or denies that, sends the harmless trials themselves.
  ///
  /// - Parameter ask: Sends commands as `user`.
  package static func deniedPermissions<Failure>(
    of permissions: [Permission], user: String,
    ask: ([[String]]) async throws(Failure) -> [RESPValue]
  ) async throws(Failure) -> [DeniedPermission] {
    let verdicts = try await dryRun(permissions, user: user, ask: ask)
    var deniedPermissions: [DeniedPermission] = verdicts.denied
    let unanswered: [Permission] = verdicts.unanswered.filter { $0 != .clientUnpause }
    guard !unanswered.isEmpty else { return deniedPermissions }
    for (permission, reply) in zip(unanswered, try await ask(unanswered.map(\.trial))) {
      guard case .error(let text) = reply else { continue }
      if text.hasPrefix("NOPERM") {
        deniedPermissions.append(DeniedPermission(permission, cause(text)))
      }
      if text.hasPrefix("ERR unknown command") {
        deniedPermissions.append(DeniedPermission(permission, .absent))
      }
    }
    return deniedPermissions
  }

  /// Asks only `ACL DRYRUN`, which executes nothing.
  static func dryRun<Failure>(
    _ permissions: [Permission], user: String,
    ask: ([[String]]) async throws(Failure) -> [RESPValue]
  ) async throws(Failure) -> (denied: [DeniedPermission], unanswered: [Permission]) {
    guard !permissions.isEmpty else { return ([], []) }
    var deniedPermissions: [DeniedPermission] = []
    var unanswered: [Permission] = []
    let dryRuns = try await ask(permissions.map { ["ACL", "DRYRUN", user] + $0.trial })
    for (permission, reply) in zip(permissions, dryRuns) {
      if case .error(let text) = reply {
        if text.hasPrefix("ERR Command '") {
          deniedPermissions.append(DeniedPermission(permission, .absent))
        } else {
          unanswered.append(permission)
        }
      } else if let reason = reply.text, reason != "OK" {
        deniedPermissions.append(DeniedPermission(permission, cause(reason)))
      }
    }
    return (deniedPermissions, unanswered)
  }

  /// All versions say "permissions to run" of a command, and "to access" of a key or channel.
  static func cause(_ reason: String) -> DeniedPermission.Cause {
    reason.contains("permissions to access") ? .keyOrChannel : .command
  }
}

extension TopologyMonitor {
  func deniedToApps(
    _ facts: DeploymentFacts, user: String, _ dialer: Dialer
  ) async throws(ConnectionError) -> [DeniedPermission] {
    try await PermissionTrials.dryRun(facts.appPermissions, user: user) {
      (commands) async throws(ConnectionError) in try await ask(dialer, commands).replies
    }.denied
  }

  func deniedPermissions(
    of permissions: [Permission], user: String, _ dialer: Dialer
  ) async throws(ConnectionError) -> [DeniedPermission] {
    try await PermissionTrials.deniedPermissions(of: permissions, user: user) {
      (commands) async throws(ConnectionError) in try await ask(dialer, commands).replies
    }
  }
}

extension ServerProbe {
  package enum HandoverRole: Sendable { case sentinel, node, clusterNode }

  /// The ACL rules that this login lacks for a guard's start and handover.
  package func missingRules(at address: NodeAddress, as role: HandoverRole)
    async throws(ConnectionError)
    -> [String]
  {
    let needed: [Permission] =
      switch role {
      case .sentinel: Feature.fastFailover.permissions(in: .sentinel).filter(\.isForSentinels)
      case .node:
        Feature.repointing.permissions(in: .sentinel) + [.clientPause]
          + Permission.guardStart(in: .sentinel)
      case .clusterNode: [.clusterFailover] + Permission.guardStart(in: .cluster)
      }
    return try await PermissionTrials.deniedPermissions(
      of: needed, user: credentials?.username ?? "default"
    ) { (commands) async throws(ConnectionError) in try await ask(commands, at: address) }.rules
  }
}
