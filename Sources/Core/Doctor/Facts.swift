// SPDX-License-Identifier: Apache-2.0
import Failover

/// What is known about a deployment. What is nil or empty is not known, and not judged.
package struct DeploymentFacts: Sendable, Equatable {
  /// One sentinel or one Redis node.
  package struct Server: Sendable, Equatable {
    /// Where it listens.
    package var host: String
    /// Where it listens.
    package var port: Int
    /// Why it gave no answer; nil where it answered.
    package var failure: String?
    /// Whether `holdfast guard start` answers on the node's port instead of Redis.
    package var isHeldByGuard = false
    /// The lines of `INFO`.
    package var info: [String: String] = [:]
    /// A node's `CONFIG GET`, or what a sentinel's `SENTINEL MASTER` says.
    package var settings: [String: String] = [:]
    /// How far its clock is ahead of this host's, in milliseconds; nil where it does not tell the
    /// time.
    package var skewMilliseconds: Int64?
    /// Commands that Holdfast needs, and that a node does not let the daemon's user run; nil if not
    /// known.
    package var missingPermissions: [String]?
    /// What it refuses of the commands that the enabled features need.
    package var deniedPermissions: [DeniedPermission] = []
    /// What a node refuses of ``DeploymentFacts/appPermissions``.
    package var deniedToApps: [DeniedPermission] = []
    /// Whether a node lets the daemon's user, and so every app's scripts, publish on the channel of
    /// sentinels; nil if unknown.
    package var mayPublishAsSentinel: Bool?
    /// Whether a node denies `CONFIG REWRITE` to the daemon's user.
    package var deniesConfigRewrite = false
    /// Whether the ACL rules of a node's default user allow writes; nil if unknown.
    package var mayDefaultUserWrite: Bool?
    /// How many of a master's clients bypass Holdfast; nil if unknown.
    package var directClientCount: Int?
    /// A sentinel's `SENTINEL MYID`.
    package var sentinelID: String?
    /// Why a node could not be asked for its permissions; nil where it was asked, or did not answer
    /// at all.
    package var permissionsNotAsked: String?
    /// The error where it refused `CONFIG GET`, or a sentinel `SENTINEL MASTER`.
    package var settingsRefusal: String?
    /// Whether it answers clients without a password; nil if unknown.
    package var isOpen: Bool?
    /// Whether it has a password for the master that it may have to follow; nil if unknown.
    package var hasMasterPassword: Bool?
    /// Which node rejects this node's `masterauth`, or requires one that it lacks, and with what
    /// error; nil if no such node is known.
    package var masterPasswordRefusal: String?
    /// Commands that Holdfast or sentinels need, and that a node does not have.
    package var absentCommands: [String] = []
    /// Why the node's commands could not be listed; nil if ``absentCommands`` is reliable.
    package var commandsNotAsked: String?
    /// A sentinel's error to `SENTINEL CKQUORUM`: no failover could be authorized, or it may not be
    /// asked; nil where one could.
    package var quorumRefusal: String?
    /// Whether a sentinel's events reach this host; nil if unknown.
    package var isSubscribed: Bool?
    /// Time until its certificate expires; nil if it uses no TLS or did not answer.
    package var certificateDaysLeft: Int?

    /// A server that has not been asked yet.
    package init(host: String, port: Int) {
      self.host = host
      self.port = port
    }

    /// The host and the port in one text.
    package var address: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }
    /// The role in its `INFO`: `master`, `slave` or `sentinel`.
    package var role: String { info["role"] ?? "" }

    /// `standalone`, `sentinel` or `cluster`. Valkey has its own name for the field.
    var mode: String? { info["server_mode"] ?? info["redis_mode"] }
    /// The server's real version. Valkey reports a constant `redis_version`.
    var version: String? { info["valkey_version"].map { "Valkey \($0)" } ?? info["redis_version"] }

    /// Whether it answers, and refuses the daemon's credentials.
    var refusesCredentials: Bool {
      ["authentication failed", "NOAUTH", "WRONGPASS"].contains { failure?.contains($0) ?? false }
    }
    /// Whether it answers clients on its own host only.
    var isProtected: Bool { failure?.contains("protected mode") ?? false }

    /// The setting of this name as a number.
    func number(_ name: String) -> Int64? { Self.number(settings[name]) }
    /// The line of `INFO` of this name as a number.
    func infoNumber(_ name: String) -> Int64? { Self.number(info[name]) }

    /// A server may say any number: it is clamped to 2^53, so that sums cannot overflow.
    private static func number(_ text: String?) -> Int64? {
      text.flatMap { Int64($0) }.map { min(max($0, -(1 << 53)), 1 << 53) }
    }
  }

  /// A part of the daemon that does not work as it is set.
  package struct Trouble: Sendable, Equatable {
    /// The part: a key of the settings, or a name.
    package var part: String
    /// What is wrong.
    package var text: String
    /// What to do about it.
    package var advice: String

    /// A trouble with this part.
    package init(part: String, text: String, advice: String) {
      self.part = part
      self.text = text
      self.advice = advice
    }
  }

  /// A database that the settings name and the daemon may not select.
  package struct RefusedDatabase: Sendable, Equatable {
    /// Its number.
    package var number: Int
    /// The error from Redis.
    package var reason: String

    /// A refused database.
    package init(_ number: Int, reason: String) {
      self.number = number
      self.reason = reason
    }
  }

  /// A time without a master that can be used.
  package struct Outage: Sendable, Equatable {
    /// The reason, as `holdfast status` has it.
    package var reason: String
    /// How long it has lasted, in seconds.
    package var seconds: Int64
    /// The fix that `holdfast status` names, if any.
    package var advice: String?

    /// An outage that has lasted for so many seconds.
    package init(reason: String, seconds: Int64) {
      self.reason = reason
      self.seconds = seconds
    }
  }

  /// A file that a setting names.
  package struct NamedFile: Sendable, Equatable {
    /// The setting.
    package var key: String
    /// The file.
    package var path: String
    /// For a certificate: the days until it expires.
    package var daysLeft = 0

    /// A file that the setting `key` names.
    package init(key: String, path: String, daysLeft: Int = 0) {
      self.key = key
      self.path = path
      self.daysLeft = daysLeft
    }
  }

  /// The present outage; nil while a master is used.
  package var outage: Outage?
  /// What `holdfast status` says about the loss of a host; nil without a daemon.
  package var reportedRedundancy: Redundancy?
  /// Why the apps' requests are failing now. Each part is the host or node concerned.
  package var failingRequests: [Trouble] = []
  /// How many files the daemon may have open; nil if unknown.
  package var descriptorsMax: Int?
  /// How many files it has open when as many clients are connected as the settings allow.
  package var descriptorsNeeded = 0
  /// How much memory the unit allows, in bytes; nil if unlimited or unknown.
  package var memoryBytesMax: Int?
  /// How much memory it uses when clients take all that the settings allow, in bytes.
  package var memoryBytesNeeded = 0
  /// The stop timeout of the daemon's unit, in milliseconds; nil if unlimited or unknown.
  package var stopMilliseconds: Int64?
  /// How long requests in flight may take at a stop, in milliseconds.
  package var drainMilliseconds: Int64 = 0
  /// Connections that the kernel lets wait to be accepted; nil if unknown.
  package var backlogMax: Int?
  /// How many waiting connections the settings ask for.
  package var backlogNeeded = 0
  /// `limits.requestBytes`; 0 if unknown.
  package var requestBytesMax = 0
  /// `limits.outputBytesPerClient`; 0 if unknown.
  package var replyBytesMax = 0
  /// Connections of processes that the daemon cannot see, such as those in containers.
  package var unseenClients = 0
  /// The sessions of the user who has the most, where they are very many.
  package var largestUserSessions: Int64 = 0
  /// How many sessions a user may have.
  package var perUserMax: Int64 = 0
  /// Files of secrets that every user of this host can read.
  package var readableSecrets: [NamedFile] = []
  /// The certificates that this host uses.
  package var certificates: [NamedFile] = []
  /// Settings that make TLS accept any certificate.
  package var unverifiedTLS: [String] = []

  /// The master's name at the sentinels; nil for one fixed Redis without sentinels.
  package var masterName: String?
  /// `sentinel.knowsRenamedCommands`.
  package var sentinelsKnowRenamedCommands = false
  /// Set if the deployment is a cluster.
  package var cluster: ClusterFacts?
  /// All sentinels that count.
  package var sentinels: [Server] = []
  /// Entries of `sentinel.addresses` that do not answer, and that the others no longer list.
  package var forgottenSentinels: [Server] = []
  /// Those that watch another deployment's master of the same name. They are asked nothing.
  package var foreignSentinels: [Server] = []
  /// Separate processes with the same ID. ``sentinels`` has only one of them.
  package var clonedSentinels: [Server] = []
  /// How many sentinels `sentinel.addresses` names.
  package var seedCount = 0
  /// The master and its replicas.
  package var nodes: [Server] = []
  /// How long requests wait for a master, in milliseconds.
  package var waitMilliseconds = FailoverPolicy.defaultWaitMilliseconds
  /// Whether a sentinel has a list of the master's replicas now; right after a failover none has.
  package var areReplicasKnown = true
  /// What the daemon does about failovers.
  package var failover = FailoverPolicy()
  /// How many dedicated connections this host may open to one master.
  package var dedicatedMax = 0
  /// Whether writes are acknowledged only once replicas have them.
  package var isDurabilityReplicated: Bool { writeRule != .count(0) }
  /// `durability.exactlyOnce`.
  package var isExactlyOnce = DurabilityPolicy().exactlyOnce
  /// Which replicas must confirm a write.
  package var writeRule = DurabilityPolicy().writeRule
  /// Whether connections to Redis, and to sentinels, are encrypted.
  package var isRedisEncrypted = false
  /// Whether connections to Redis authenticate.
  package var isAuthenticated = false
  /// The commands that apps can send to Redis.
  package var appCommands: [AppCommand] = []
  /// Databases that settings name and Redis refuses.
  package var refusedDatabases: [RefusedDatabase] = []
  /// The networks that the daemon's unit lets it talk to (`IPAddressAllow=`); nil if all or not
  /// known.
  package var allowedNetworks: [String]?
  /// The daemon's own troubles.
  package var troubles: [Trouble] = []

  /// A deployment of which nothing is known yet, and a daemon with the default settings.
  package init() {}

  /// Whole days until a moment, both in seconds since 1970; below 0 where it is past.
  package static func daysLeft(until end: Int, now: Int) -> Int {
    Int((Double(end - now) / 86_400).rounded(.down))
  }

  var reachableSentinels: [Server] { sentinels.filter { $0.failure == nil } }
  var isSentinelMajorityReachable: Bool { reachableSentinels.count * 2 > sentinels.count }
  /// The sentinels that reach too few of their peers. A quorum above their number is another fault.
  package var isolatedSentinels: [Server] {
    reachableSentinels.filter {
      $0.quorumRefusal?.hasPrefix("NOQUORUM ") ?? false
        && $0.number("quorum") ?? 0 <= Int64(sentinels.count)
    }
  }
  var reachableNodes: [Server] { nodes.filter { $0.failure == nil } }
  var master: Server? { reachableNodes.first { $0.role == "master" } }
  var replicas: [Server] { reachableNodes.filter { $0.role == "slave" } }
}
