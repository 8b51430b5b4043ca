// SPDX-License-Identifier: Apache-2.0

#if canImport(Glibc)
  import Glibc
#endif

// Who may reach Redis, and whom this host may reach.
extension Doctor {
  static let accessChecks: [Check] = [
    databases, authentication, openNodes, settingsNotAsked, clientsMax, encryption, addressFilter,
    leastPrivilege, forgery, permissions, commands, permissionsNotAsked, commandsNotAsked,
  ]

  private static let databases: Check = { facts in
    facts.refusedDatabases.map { database in
      Finding(
        .critical, "database-refused", "database \(database.number)",
        "Redis does not let it be used: \(database.reason)",
        "Commands there fail. Raise `databases` in redis.conf, give the ACL user +select, or name "
          + "another one (redis.database, sessions.database).")
    }
  }

  /// A node that can be used without a password from other hosts; nil where none is known.
  private static func open(_ facts: DeploymentFacts) -> DeploymentFacts.Server? {
    facts.isAuthenticated
      ? nil
      : facts.reachableNodes.first { node in
        // Without a certificate of its own nobody is let in.
        let isGuarded = node.settings["tls-auth-clients"] == "yes" && node.settings["port"] == "0"
        return !isLoopback(node.host) && !isGuarded
      }
  }

  private static let authentication: Check = { facts in
    guard let first = open(facts) else { return [] }
    return [
      Finding(
        .warning, "no-password", first.address, "Redis asks for no password",
        "Whoever reaches its port reads every session. Set requirepass and masterauth, or an ACL user, "
          + "and redis.passwordFile here.")
    ]
  }

  /// The daemon's user protects nothing while clients without a password are let in too.
  private static let openNodes: Check = { facts in
    guard facts.isAuthenticated else { return [] }
    return facts.reachableNodes.filter { $0.isOpen == true }.map {
      Finding(
        .warning, "default-user-open", $0.address, "it answers without a password",
        "Whoever reaches its port reads every session, whatever the daemon's user may do. "
          + (isDefaultUser(at: $0)
            ? "CONFIG SET requirepass there, as at the other nodes."
            : "CONFIG SET requirepass; or ACL SETUSER default off, where neither nodes nor sentinels "
              + "log in as that user."))
    }
  }

  /// Whether the daemon logs in as the user that nodes and sentinels use too, unless they were
  /// given others: what is taken from that user ends replication and failovers.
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
        .advice, "settings-not-asked", node.address, "CONFIG GET is refused: \(refusal)",
        "\(uncheckedSettings) "
          + (isDisabled
            ? "Compare them with redis.conf.example yourself."
            : "Give the daemon's user +config|get, at least while doctor runs."))
    }
  }

  private static let uncheckedSettings =
    "Snapshots, replication settings, timeouts and size limits were not checked."

  private static let commandsNotAsked: Check = { facts in
    facts.reachableNodes.compactMap { node in
      node.commandsNotAsked.map {
        Finding(
          .advice, "commands-not-asked", node.address, "its commands could not be listed: \($0)",
          "Renamed or disabled commands were not checked. Allow ACL DRYRUN or COMMAND INFO for "
            + "the daemon's user.")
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
        .warning, "clients-nearly-full", node.address, "\(count) of \(most) clients are connected",
        "At the limit Redis refuses everybody, also after a failover. Raise maxclients, or look for "
          + "apps that connect past this daemon.")
    }
  }

  private static let encryption: Check = { facts in
    guard !facts.isRedisEncrypted else { return [] }
    return facts.nodes.compactMap { node in
      guard let network = IPNetwork(node.host), !network.isPrivate else { return nil }
      return Finding(
        .warning, "no-tls", node.address, "sessions cross a public network unencrypted",
        "Set tls-port at Redis and redis.tls.enabled: true here.")
    }
  }

  private static let addressFilter: Check = { facts in
    guard let allowed = facts.allowedNetworks else { return [] }
    let networks = allowed.compactMap { IPNetwork($0) }
    return (facts.sentinels + facts.nodes).compactMap { server in
      guard !isLoopback(server.host), let address = IPNetwork(server.host),
        !networks.contains(where: { $0.contains(address) })
      else { return nil }
      return Finding(
        .critical, "address-filtered", server.address,
        "the unit's IPAddressAllow= does not name it",
        "The daemon cannot reach it. Add a drop-in: [Service] IPAddressAllow=\(server.host)")
    }
  }

  private static let leastPrivilege: Check = { facts in
    guard facts.isAuthenticated, let master = facts.master, isDefaultUser(at: master)
    else { return [] }
    return [
      Finding(
        .advice, "acl-default-user", deployment,
        "the daemon is Redis' default user, who may do everything",
        "\(ownUser); and at the sentinels: ACL SETUSER holdfast "
          + "on >PASSWORD \(sentinelUserRules).")
    ]
  }

  /// Sentinels believe every message on their channel, whoever sent it.
  private static let forgery: Check = { facts in
    // Without passwords there is a graver finding.
    guard facts.masterName != nil, open(facts) == nil,
      let node = facts.reachableNodes.first(where: { $0.mayPublishAsSentinel == true })
    else { return [] }
    // If Redis needs no password, apps can publish there without going through the daemon.
    return [
      Finding(
        facts.isAuthenticated ? .warning : .advice, "sentinel-channel-open", node.address,
        "the daemon's user may publish on __sentinel__:hello",
        "A script of any app could then name another master to the sentinels, and to every host. "
          + "Where apps are not to be trusted with that, "
          + (isDefaultUser(at: node)
            ? "give the daemon a user of its own: \(ownUser)"
            : "take the channel from it: ACL SETUSER \(node.info["acl-user"] ?? "USER") resetchannels "
              + "&[^_]* &__key* &__holdfast__:*")
          + ", and a &PATTERN for each PSUBSCRIBE of an app's.")
    ]
  }

  private static let permissions: Check = { facts in
    facts.reachableNodes.compactMap { node in
      guard let missing = node.missingPermissions, !missing.isEmpty else { return nil }
      let added = missing.map { "+" + $0.lowercased().replacing(" ", with: "|") }
      let rules = isDefaultUser(at: node) ? "\(added.joined(separator: " ")) &*" : userRules
      return Finding(
        .critical, "acl-too-narrow", node.address,
        "the daemon's user may not run \(missing.joined(separator: ", "))",
        "Holdfast needs them, now or in a failover. ACLs are not replicated: on every node, ACL "
          + "SETUSER \(node.info["acl-user"] ?? "USER") \(rules).")
    }
  }

  /// Sentinel makes a node follow another one in a single transaction, which fails as a whole where
  /// one of its commands is missing.
  private static let commands: Check = { facts in
    facts.reachableNodes.flatMap { node -> [Finding] in
      let failover = node.absentCommands.filter { ["SLAVEOF", "CONFIG"].contains($0) }
      // Managed services disable CLIENT, and their users cannot change that.
      let optional =
        facts.masterName == nil ? node.absentCommands.filter { $0.hasPrefix("CLIENT ") } : []
      let own = node.absentCommands.filter { !failover.contains($0) && !optional.contains($0) }
      let remedy =
        "Take rename-command out of redis.conf on every node, and restart them one by one"
      var findings: [Finding] = []
      if !own.isEmpty {
        findings.append(
          Finding(
            .critical, "command-missing", node.address, "it has no \(own.joined(separator: ", "))",
            "Holdfast needs it, now or in a failover. \(remedy); an ACL can forbid it to others."))
      }
      if !optional.isEmpty {
        findings.append(
          Finding(
            .advice, "command-missing", node.address,
            "it has no \(optional.joined(separator: ", "))",
            "Holdfast works without CLIENT, but more writes answer UNCERTAIN after a lost connection. "
              + "See guide/managed.md."))
      }
      if !failover.isEmpty, facts.masterName != nil {
        findings.append(
          Finding(
            .warning, "failover-command-missing", node.address,
            "it has no \(failover.joined(separator: " and no "))",
            "Sentinels promote nodes with it: unless they know its new name (sentinel rename-command), "
              + "no failover succeeds. \(remedy)."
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
        "what the daemon's user may do was not asked: \(reason)",
        "Redis can be asked from 7.0 on, by a user with +acl|dryrun. See the example in "
          + "redis.conf.example for what Holdfast needs.")
    ]
  }
}

/// An IPv4 or IPv6 network; a single address is one too.
struct IPNetwork: Equatable {
  let bytes: [UInt8]
  let prefix: Int

  /// `10.0.0.0/8`, `fd00::/8`, or a single address; nil: a name.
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

  /// Whether only the site itself can have these addresses: loopback, private and link-local ones.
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
