// SPDX-License-Identifier: Apache-2.0

// Recommended values. `config/*.conf.example` use the same ones and explain them.
extension Doctor {
  /// The `ACL SETUSER` rules for the daemon's Redis user, valid from Redis 6.2 and Valkey 8. They
  /// allow what the daemon forwards by default, and what it sends itself.
  ///
  /// Only `+@all` covers module commands, such as `VADD`. `+@read` restores `KEYS` and `SORT_RO`;
  /// Redis 6.2 would reject the latter's name, and counts all of `ACL` and `CLIENT` as dangerous.
  package static let userRules: String =
    "~* resetchannels \(channelRules) +@all -@dangerous +@read +info +role +sort +restore "
    + "+lastsave +config|get +module|list +slowlog|get +slowlog|len +latency|doctor +latency|graph "
    + "+latency|histogram +latency|history +latency|latest +client|id +client|setname +client|kill "
    + "+client|unblock +client|tracking +client|trackinginfo +client|caching +client|getredir "
    + "+acl|cat +acl|genpass +acl|whoami +acl|dryrun"

  /// An ACL cannot deny one channel. To exclude `__sentinel__:hello`, these rules allow the channel
  /// names that do not begin with `__sen`, or do not end with `o`.
  static let channelRules: String = "&[^_]* &_[^_]* &__[^s]* &__s[^e]* &__se[^n]* &*[^o]"

  /// The rule that allows every subscription. Redis compares a `PSUBSCRIBE` pattern literally with
  /// the user's patterns (`acl.c`, `ACLCheckChannelAgainstList`), so `allchannels` is required.
  /// Where sentinels may be listening, a selector (Redis 7.0) withholds that from `PUBLISH`.
  package static func subscriptionRule(in kind: DeploymentKind) -> String {
    kind == .cluster ? "allchannels" : "(+subscribe +psubscribe +ssubscribe allchannels)"
  }

  /// ``userRules``, with the additional rules that a cluster and these features need.
  package static func nodeRules(for features: [Feature], in kind: DeploymentKind) -> String {
    let needs = (kind == .cluster ? Permission.cluster : []) + features.permissions(in: kind)
    // `userRules` allows these by their category.
    let covered =
      ["EVAL", "EXISTS", "PEXPIRE", "PING", "PUBLISH", "SET", "WAIT"]
      + Feature.exactlyOnce.permissions(in: kind).map(\.name)
    let added: [Permission] = needs.filter { !$0.isForSentinels && !covered.contains($0.name) }
    return "\(rules(userRules, adding: added)) \(subscriptionRule(in: kind))"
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

  static let saveUsers: String = "Then run CONFIG REWRITE, or ACL SAVE with an aclfile."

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

  /// Unless these are `yes`, Redis answers no client while it frees a large key or a database.
  package static let lazyFreeParameters: [String] = [
    "lazyfree-lazy-user-del", "lazyfree-lazy-user-flush", "lazyfree-lazy-server-del",
    "lazyfree-lazy-expire", "lazyfree-lazy-eviction", "replica-lazy-flush",
  ]

  /// The sizes up to which Redis must store values compactly, for sessions and for user indexes.
  /// Redis 7.0 and Valkey still accept these names.
  package static let compactValueLimits: [(parameter: String, bytes: Int64)] = [
    ("hash-max-ziplist-value", 1024), ("zset-max-ziplist-value", 80),
  ]

  static let failoverTimeoutMilliseconds = 15_000
  static let minReplicasMaxLagSeconds = 10
  static let advisedClientsMax = 10_000
  static let backlogSize = "64mb"
  /// `client-output-buffer-limit`: hard limit, soft limit, seconds at the soft limit.
  static let replicaOutputLimit = "replica 256mb 64mb 60"
}
