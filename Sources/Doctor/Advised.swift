// SPDX-License-Identifier: Apache-2.0

// Recommended values. `config/*.conf.example` use the same ones and explain them.
extension Doctor {
  /// The `ACL SETUSER` rules for the daemon's Redis user, valid from Redis 6.2 and Valkey 8. They
  /// exclude dangerous commands and Sentinel's channels, which begin with an underscore.
  package static let userRules =
    "~* resetchannels &[^_]* &__key* &__holdfast__:* -@all +@read +@write +@transaction "
    + "+@scripting +@pubsub +@blocking +@connection -@dangerous +info +role +time +select +wait "
    + "+sort +config|get +client|id +client|setname +client|kill +client|unblock +acl|whoami "
    + "+acl|dryrun"

  /// ``userRules``, with the additional rules that a cluster and these features need.
  package static func nodeRules(for features: [Feature], in kind: DeploymentKind) -> String {
    let needs = (kind == .cluster ? Permission.cluster : []) + features.permissions(in: kind)
    // `userRules` allows these by their category.
    let covered =
      ["EVAL", "EXISTS", "PEXPIRE", "PING", "PUBLISH", "SET"]
      + Feature.exactlyOnce.permissions(in: kind).map(\.name)
    return rules(
      userRules, adding: needs.filter { !$0.isForSentinels && !covered.contains($0.name) })
  }

  /// The rules for the daemon's user on the sentinels, with those that these features need.
  package static func sentinelRules(for features: [Feature]) -> String {
    rules(sentinelUserRules, adding: features.permissions(in: .sentinel).filter(\.isForSentinels))
  }

  private static func rules(_ base: String, adding permissions: [Permission]) -> String {
    let all = base.split(separator: " ").map { String($0) }
    return (all + Permission.rules(allowing: permissions.map(\.name))).withoutDuplicates
      .joined(separator: " ")
  }

  static let createUser =
    "Create the user `holdfast` on every node (see guides/security.md in the manual), and set "
    + "redis.username"

  private static let sentinelUserRules =
    "allchannels -@all +auth +hello +ping +role +info +client|setname +client|id +subscribe "
    + "+psubscribe +unsubscribe +punsubscribe +sentinel|myid +sentinel|master +sentinel|masters "
    + "+sentinel|replicas +sentinel|sentinels +sentinel|get-master-addr-by-name +sentinel|ckquorum "
    + "+acl|dryrun"

  /// A sentinel counts a new master's silence from the switch on, but connects once a second at
  /// most (`sentinel.c`, `sentinelResetMaster`, `sentinelReconnectInstance`). With a value close to
  /// one second, it can mark the new master as down before pinging it.
  static let downAfterMillisecondsMin = 2000

  static let failoverTimeoutMilliseconds = 15_000
  static let minReplicasMaxLagSeconds = 10
  static let advisedClientsMax = 10_000
  static let backlogSize = "64mb"
  /// `client-output-buffer-limit`: hard limit, soft limit, seconds at the soft limit.
  static let replicaOutputLimit = "replica 256mb 64mb 60"
}
