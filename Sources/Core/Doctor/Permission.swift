// SPDX-License-Identifier: Apache-2.0
import Failover

/// A command that Holdfast's ACL user must be allowed to run.
package struct Permission: Sendable, Hashable {
  /// The command and its subcommand, such as `CLIENT LIST`.
  package let name: String
  /// A form of the command that needs the same rights but changes no data, role or connection, for
  /// servers without `ACL DRYRUN`. Redis checks the ACL before it rejects an invalid argument.
  /// ``DeploymentFacts/appPermissions`` are the exception, and are never run.
  package let trial: [String]
  /// Whether the command goes to the sentinels instead of the nodes.
  package let isForSentinels: Bool
  /// The ACL rule for the key or channel that the command uses.
  let pattern: String?

  init(
    _ name: String, _ arguments: [String] = [], pattern: String? = nil, isForSentinels: Bool = false
  ) {
    self.name = name
    trial = name.split(separator: " ").map { String($0) } + arguments
    self.pattern = pattern
    self.isForSentinels = isForSentinels
  }

  /// What Holdfast needs on a cluster, whichever features are on. Probes also work without
  /// `CLUSTER MYID`.
  package static let cluster = ["ASKING", "CLUSTER INFO", "CLUSTER NODES", "CLUSTER SLOTS"]
    .map { Permission($0) }

  package static let barrierChannel = Permission(
    "PUBLISH", ["holdfast:barrier", ""], pattern: "&holdfast:barrier")

  package static let clusterFailover = Permission("CLUSTER FAILOVER", ["invalid"])

  /// Fast failover pauses a restarted master. With Sentinel, it also sends a `FailoverPause`.
  /// Fast failover works without this permission too.
  package static let clientPause = Permission("CLIENT PAUSE", ["invalid"])

  static let clientKill = Permission("CLIENT KILL", ["TYPE", "invalid"])

  /// What holding a restarted master and replacing it needs on the nodes. Sentinel replaces a
  /// paused master by itself, but a cluster does not.
  package static func hold(in kind: DeploymentKind) -> [Permission] {
    [clientKill, clientPause] + (kind == .cluster ? [clusterFailover] : [])
  }

  /// A switchover with Sentinel pauses the master only if it can end that pause. The command has no
  /// harmless form, so only `ACL DRYRUN` can check it.
  package static let clientUnpause = Permission("CLIENT UNPAUSE")

  /// The permissions with which a starting guard reads each other node's `GuardMark` and the time
  /// of its last write.
  package static func guardStart(in kind: DeploymentKind) -> [Permission] {
    let key = kind == .cluster ? StampKey.name(tag: "0") : StampKey.name
    return [
      Permission("CONFIG GET", [GuardMark.parameter]),
      Permission("PEXPIRETIME", [key], pattern: "~\(StampKey.name)*"),
    ]
  }

  /// The `ACL SETUSER` rules for commands such as `CLUSTER INFO`.
  package static func rules(allowing commands: [String]) -> [String] {
    commands.map { "+" + $0.lowercased().replacing(" ", with: "|") }
  }
}

/// A server's refusal of a ``Permission``.
package struct DeniedPermission: Sendable, Equatable {
  package enum Cause: Sendable {
    case command
    case keyOrChannel
    /// The command was renamed or disabled, so no ACL rule helps.
    case absent
  }

  package let permission: Permission
  package let cause: Cause

  package init(_ permission: Permission, _ cause: Cause) {
    self.permission = permission
    self.cause = cause
  }

  /// The `ACL SETUSER` rule that lifts it. A pattern is added only if it was the cause, because
  /// Redis rejects one for a user who has `~*` or `&*`.
  var rule: String? {
    switch cause {
    case .command: Permission.rules(allowing: [permission.name]).first
    case .keyOrChannel: permission.pattern
    case .absent: nil
    }
  }
}

extension [DeniedPermission] {
  /// The rules that grant these permissions, each once.
  package var rules: [String] { compactMap(\.rule).withoutDuplicates }
  /// Whether their rules may not be enough. Redis checks a command's keys and channels only once
  /// the command itself is allowed.
  package var mayHideOthers: Bool {
    contains { $0.cause == .command && $0.permission.pattern != nil }
  }
  /// The commands that are renamed or disabled, each once.
  package var absentCommands: [String] {
    filter { $0.cause == .absent }.map(\.permission.name).withoutDuplicates
  }
}

extension Array where Element: Hashable {
  /// The first occurrence of each element, in order.
  package var withoutDuplicates: [Element] {
    var seen: Set<Element> = []
    return filter { seen.insert($0).inserted }
  }
}
