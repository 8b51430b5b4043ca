// SPDX-License-Identifier: Apache-2.0
import Failover

#if canImport(Glibc)
  import Glibc
#endif

// Authentication, permissions, TLS and network filters.
extension Doctor {
  static let accessChecks: [Check] = [
    databases, authentication, openNodes, settingsNotAsked, clientsMax, encryption, addressFilter,
    leastPrivilege, forgery, permissions, commands, permissionsNotAsked, commandsNotAsked,
  ]

  private static let databases: Check = { facts in
    facts.refusedDatabases.map { database in
      Finding(
        .critical, "database-refused", "database \(database.number)",
        "Redis rejects SELECT: \(database.reason)",
        "Raise `databases` in redis.conf, grant the ACL user +select, or change redis.database or "
          + "sessions.database."
      )
    }
  }

  /// A node that can be used without a password from other hosts; nil if none is known.
  private static func open(_ facts: DeploymentFacts) -> DeploymentFacts.Server? {
    facts.isAuthenticated
      ? nil
      : facts.reachableNodes.first { node in
        // Mutual TLS keeps out clients without a certificate.
        let isGuarded = node.settings["tls-auth-clients"] == "yes" && node.settings["port"] == "0"
        return !NodeAddress.isLoopback(host: node.host) && !isGuarded
      }
  }

  private static let authentication: Check = { facts in
    guard let first = open(facts) else { return [] }
    return [
      Finding(
        .warning, "no-password", first.address, "Redis requires no password",
        "Anyone who can connect can read every session. Set requirepass and masterauth (or ACL "
          + "users) on every node, and redis.passwordFile on this host."
      )
    ]
  }

  /// The daemon's user protects nothing while clients without a password are let in too.
  private static let openNodes: Check = { facts in
    guard facts.isAuthenticated else { return [] }
    return facts.reachableNodes.filter { $0.isOpen == true }.map {
      Finding(
        .warning, "default-user-open", $0.address, "the default user requires no password",
        "Anyone who can connect can read every session. "
          + (isDefaultUser(at: $0)
            ? "Run CONFIG SET requirepass on this node, with the other nodes' password."
            : "Run CONFIG SET requirepass, or ACL SETUSER default off if nothing logs in as that "
              + "user.")
      )
    }
  }

  /// Whether the daemon logs in as `default`. Replicas and sentinels usually do too, so restricting
  /// that user would break replication and failovers.
  private static func isDefaultUser(at node: DeploymentFacts.Server) -> Bool {
    node.info["acl-user"] == "default"
  }

  private static let settingsNotAsked: Check = { facts in
    facts.reachableNodes.compactMap { node in
      let isDisabled = node.absentCommands.contains("CONFIG")
      // With sentinels, `failover-command-missing` reports a disabled CONFIG.
      guard let refusal = node.settingsRefusal, !isDisabled || facts.masterName == nil else {
        return nil
      }
      return Finding(
        .advice, "settings-not-asked", node.address, "CONFIG GET was rejected: \(refusal)",
        "\(uncheckedSettings) "
          + (isDisabled
            ? "Compare them with redis.conf.example yourself."
            : "Grant Holdfast's user +config|get, at least while doctor runs."))
    }
  }

  private static let uncheckedSettings =
    "Snapshots, replication settings, timeouts and size limits were not checked."

  private static let commandsNotAsked: Check = { facts in
    facts.reachableNodes.compactMap { node in
      node.commandsNotAsked.map {
        Finding(
          .advice, "commands-not-asked", node.address, "cannot list the available commands: \($0)",
          "Renamed or disabled commands were not checked. Allow ACL DRYRUN or COMMAND INFO for "
            + "Holdfast's user."
        )
      }
    }
  }

  private static let clientsMax: Check = { facts in
    facts.reachableNodes.compactMap { node in
      guard let most = node.infoNumber("maxclients"),
        let count = node.infoNumber("connected_clients"),
        most > 0, count > most * 8 / 10
      else { return nil }
      return Finding(
        .warning, "clients-nearly-full", node.address,
        "\(count) of \(most) client connections are in use",
        "At the limit, Redis rejects new connections. Raise maxclients, or look for apps that "
          + "bypass Holdfast."
      )
    }
  }

  private static let encryption: Check = { facts in
    guard !facts.isRedisEncrypted else { return [] }
    return facts.nodes.compactMap { node in
      guard let network = IPNetwork(node.host), !network.isPrivate else { return nil }
      return Finding(
        .warning, "no-tls", node.address, "sessions cross a public network unencrypted",
        "Enable TLS in Redis (tls-port), and set redis.tls.enabled: true on this host.")
    }
  }

  private static let addressFilter: Check = { facts in
    guard let allowed = facts.allowedNetworks else { return [] }
    let networks = allowed.compactMap { IPNetwork($0) }
    return (facts.sentinels + facts.nodes).compactMap { server in
      guard !NodeAddress.isLoopback(host: server.host), let address = IPNetwork(server.host),
        !networks.contains(where: { $0.contains(address) })
      else { return nil }
      return Finding(
        .critical, "address-filtered", server.address,
        "blocked by the systemd unit's IPAddressAllow=",
        "Add a drop-in for the service with IPAddressAllow=\(server.host) under [Service].")
    }
  }

  private static let leastPrivilege: Check = { facts in
    guard facts.isAuthenticated, let master = facts.master, isDefaultUser(at: master)
    else { return [] }
    return [
      Finding(
        .advice, "acl-default-user", deployment,
        "Holdfast logs in as Redis's unrestricted default user",
        facts.masterName == nil
          ? "\(createUser)."
          : "\(createUser). sentinel.conf.example has a user for the sentinels.")
    ]
  }

  /// Sentinels trust every message on their channel, regardless of the sender.
  private static let forgery: Check = { facts in
    // Without passwords, `no-password` reports the bigger problem.
    guard facts.masterName != nil, open(facts) == nil,
      let node = facts.reachableNodes.first(where: { $0.mayPublishAsSentinel == true })
    else { return [] }
    // If Redis needs no password, apps can publish there without going through the daemon.
    return [
      Finding(
        facts.isAuthenticated ? .warning : .advice, "sentinel-channel-open", node.address,
        "Holdfast's user can publish to __sentinel__:hello",
        "Any app's script could announce a false master to the sentinels. "
          + (isDefaultUser(at: node)
            ? "\(createUser)."
            : grant(["resetchannels", channelRules, subscriptionRule(in: .sentinel)], at: node)))
    ]
  }

  private static let permissions: Check = { facts in
    facts.reachableNodes.compactMap { node in
      guard let missing = node.missingPermissions, !missing.isEmpty else { return nil }
      let rules =
        isDefaultUser(at: node)
        ? (Permission.rules(allowing: missing) + ["&*"]).joined(separator: " ")
        : nodeRules(for: facts.features, in: facts.kind)
      return Finding(
        .critical, "acl-too-narrow", node.address,
        "Holdfast's user is not allowed to run \(missing.joined(separator: ", "))",
        "ACLs are not replicated. \(grant([rules], at: node))")
    }
  }

  /// Sentinel reconfigures a node in one transaction, which fails if any of its commands is
  /// missing.
  private static let commands: Check = { facts in
    facts.reachableNodes.flatMap { node -> [Finding] in
      let failover = node.absentCommands.filter { ["SLAVEOF", "CONFIG"].contains($0) }
      // Managed services disable CLIENT, and their users cannot change that.
      let optional =
        facts.masterName == nil ? node.absentCommands.filter { $0.hasPrefix("CLIENT ") } : []
      let own = node.absentCommands.filter { !failover.contains($0) && !optional.contains($0) }
      let remedy =
        "Remove rename-command from redis.conf, and restart the nodes one at a time"
      var findings: [Finding] = []
      if !own.isEmpty {
        findings.append(
          Finding(
            .critical, "command-missing", node.address,
            "renamed or disabled: \(own.joined(separator: ", "))",
            "Holdfast needs these commands. \(remedy). Use ACLs to restrict other users."))
      }
      if !optional.isEmpty {
        findings.append(
          Finding(
            .advice, "command-missing", node.address,
            "renamed or disabled: \(optional.joined(separator: ", "))",
            "Holdfast works without CLIENT, but more writes get UNCERTAIN after a lost "
              + "connection. See guides/managed-redis.md in the manual."
          ))
      }
      if !failover.isEmpty, facts.masterName != nil {
        findings.append(
          Finding(
            facts.sentinelsKnowRenamedCommands ? .advice : .warning, "failover-command-missing",
            node.address,
            "renamed or disabled: \(failover.joined(separator: ", "))",
            "Failovers fail unless the sentinels know the new name (sentinel rename-command). "
              + "\(remedy)."
              + (failover.contains("CONFIG") ? " \(uncheckedSettings)" : "")))
      }
      return findings
    }
  }

  private static let permissionsNotAsked: Check = { facts in
    let nodes = facts.reachableNodes.filter { $0.permissionsNotAsked != nil }
    guard facts.isAuthenticated, let first = nodes.first, let reason = first.permissionsNotAsked
    else { return [] }
    return [
      Finding(
        .advice, "acl-not-asked", nodes.map(\.address).joined(separator: ", "),
        "the permissions of Holdfast's user were not checked: \(reason)",
        "This check needs Redis 7.0 or later and +acl|dryrun. Compare the user's rules with "
          + "redis.conf.example. \(uncheckedAppNeeds(facts))"
      )
    ]
  }
}

/// An IPv4 or IPv6 network; a single address is one too.
struct IPNetwork: Equatable {
  let bytes: [UInt8]
  let prefix: Int

  /// `10.0.0.0/8`, `fd00::/8`, or a single address; nil for a host name.
  init?(_ text: String) {
    let parts = text.split(separator: "/", maxSplits: 1)
    guard let first = parts.first, let bytes = Self.bytes(String(first)) else { return nil }
    self.bytes = bytes
    guard parts.count == 2 else {
      prefix = bytes.count * 8
      return
    }
    guard let length = Int(parts[1]), 0...bytes.count * 8 ~= length else { return nil }
    prefix = length
  }

  func contains(_ other: IPNetwork) -> Bool {
    guard bytes.count == other.bytes.count, prefix <= other.prefix else { return false }
    return (0..<prefix).allSatisfy { bit in
      let mask = UInt8(0x80) >> UInt8(bit % 8)
      return bytes[bit / 8] & mask == other.bytes[bit / 8] & mask
    }
  }

  /// Whether the addresses are loopback, private or link-local.
  var isPrivate: Bool {
    [
      "127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "169.254.0.0/16", "::1",
      "fc00::/7", "fe80::/10",
    ].contains { IPNetwork($0)?.contains(self) ?? false }
  }

  private static func bytes(_ text: String) -> [UInt8]? {
    let isSix = text.contains(":")
    var bytes = [UInt8](repeating: 0, count: isSix ? 16 : 4)
    return inet_pton(isSix ? AF_INET6 : AF_INET, text, &bytes) == 1 ? bytes : nil
  }
}
