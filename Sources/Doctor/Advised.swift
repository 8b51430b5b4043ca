// SPDX-License-Identifier: Apache-2.0

// What a good deployment has. The examples (`config/*.conf.example`) have the same, and say why.
extension Doctor {
  /// What the daemon's user at Redis may do, as `ACL SETUSER` takes it from Redis 6.2 and Valkey 8
  /// on: all that sessions and Holdfast need, nothing dangerous, and no channel of the sentinels'
  /// (those begin with an underscore).
  public static let userRules =
    "~* resetchannels &[^_]* &__key* &__holdfast__:* -@all +@read +@write +@transaction "
    + "+@scripting +@pubsub +@blocking +@connection -@dangerous +info +role +time +select +wait "
    + "+sort +config|get +client|id +client|setname +client|kill +client|unblock +acl|whoami "
    + "+acl|dryrun"

  /// How the daemon gets a user of its own at Redis.
  static let ownUser = "ACL SETUSER holdfast on >PASSWORD \(userRules)"

  /// What its user at the sentinels may do. `failover.hasten` needs `+sentinel|failover`, too.
  static let sentinelUserRules =
    "allchannels -@all +auth +hello +ping +role +info +client|setname +client|id +subscribe "
    + "+psubscribe +unsubscribe +punsubscribe +sentinel|myid +sentinel|master +sentinel|masters "
    + "+sentinel|replicas +sentinel|sentinels +sentinel|get-master-addr-by-name +sentinel|ckquorum"

  /// After how long a silent master is replaced. With `failover.hasten` one that is gone is not
  /// waited for, and Sentinel must leave time to find that out.
  static func downAfterMilliseconds(isHastened: Bool) -> Int {
    isHastened ? 5000 : downAfterMillisecondsMin
  }

  /// A sentinel counts a new master's silence from the switch on, but connects once a second at
  /// most (`sentinel.c`, `sentinelResetMaster`, `sentinelReconnectInstance`). With little more than
  /// that second it takes the new master for down before it has asked it.
  static let downAfterMillisecondsMin = 2000

  static let failoverTimeoutMilliseconds = 15_000
  static let minReplicasMaxLagSeconds = 10
  static let advisedClientsMax = 10_000
  static let backlogSize = "64mb"
  /// `client-output-buffer-limit`: hard limit, soft limit, seconds at the soft limit.
  static let replicaOutputLimit = "replica 256mb 64mb 60"
}
