// SPDX-License-Identifier: Apache-2.0

// Recommended values. `config/*.conf.example` use the same ones and explain them.
extension Doctor {
  /// The `ACL SETUSER` rules for the daemon's Redis user, valid from Redis 6.2 and Valkey 8. They
  /// exclude dangerous commands and Sentinel's channels, which begin with an underscore.
  public static let userRules =
    "~* resetchannels &[^_]* &__key* &__holdfast__:* -@all +@read +@write +@transaction "
    + "+@scripting +@pubsub +@blocking +@connection -@dangerous +info +role +time +select +wait "
    + "+sort +config|get +client|id +client|setname +client|kill +client|unblock +acl|whoami "
    + "+acl|dryrun"

  /// ``userRules``, with the additional rules that a cluster needs.
  static func advisedRules(for facts: DeploymentFacts) -> String {
    guard facts.cluster != nil else { return userRules }
    let commands = ClusterFacts.neededCommands(withFastFailover: facts.isHastened)
    return "\(userRules) \(aclRules(allowing: commands))"
  }

  /// The `ACL SETUSER` rules for commands such as `CLUSTER INFO`.
  static func aclRules(allowing commands: [String]) -> String {
    let rules: [String] = commands.map { "+" + $0.lowercased().replacing(" ", with: "|") }
    return rules.joined(separator: " ")
  }

  static let createUser =
    "Create the user `holdfast` on every node (see guides/security.md in the manual), and set "
    + "redis.username"

  /// The rules for its user on the sentinels. `failover.fastFailover` needs `+sentinel|failover`,
  /// too.
  static let sentinelUserRules =
    "allchannels -@all +auth +hello +ping +role +info +client|setname +client|id +subscribe "
    + "+psubscribe +unsubscribe +punsubscribe +sentinel|myid +sentinel|master +sentinel|masters "
    + "+sentinel|replicas +sentinel|sentinels +sentinel|get-master-addr-by-name +sentinel|ckquorum"

  /// With fast failover, this delay applies only to an unresponsive master, and it must be long
  /// enough for Holdfast to detect a crash first.
  static func downAfterMilliseconds(isHastened: Bool) -> Int {
    isHastened ? 5000 : downAfterMillisecondsMin
  }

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
