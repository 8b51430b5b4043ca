// SPDX-License-Identifier: Apache-2.0

import Platform
import Doctor
import Failover
import Glibc
import NIOCore
import RESP

extension DeploymentFacts.Server {
  init(_ address: NodeAddress) { self.init(host: address.host, port: address.port) }

  /// Parses an `INFO` reply. `asked` and `now` are this host's wall-clock times of the request and
  /// the reply, in milliseconds.
  mutating func readInfo(_ reply: RESPValue, asked: Int64, now: Int64) {
    if case .error(let text) = reply { failure = "INFO failed: \(text)" }
    readInfoLines(reply)
    // Redis 7 reports its time in `INFO`.
    if let time = info["server_time_usec"].flatMap({ Int64($0) }).map({ $0 / 1000 }) {
      skewMilliseconds = ClockOffset(server: time, asked: asked, answered: now).leadMilliseconds
    }
  }

  mutating func readInfoLines(_ reply: RESPValue) {
    reply.forEachInfoLine { name, value in
      info[String(decoding: name, as: UTF8.self)] = String(decoding: value, as: UTF8.self)
    }
  }

  /// Parses the `ACL DRYRUN` replies. Each is `OK` or a reason, which Redis sends as a string
  /// rather than an error (`acl.c`, `aclCommand`).
  mutating func readPermissions(_ replies: [RESPValue]) {
    guard let forgery = replies.first else { return permissionsNotAsked = "no answer" }
    let (needs, sentinelNeeds) = (TopologyMonitor.needs, TopologyMonitor.sentinelNeeds)
    var (missing, absent): ([String], [String]) = ([], [])
    for (index, (need, reply)) in zip(needs + sentinelNeeds, replies.dropFirst()).enumerated() {
      if case .error(let text) = reply {
        guard text.hasPrefix("ERR Command '"), text.hasSuffix("not found") else {
          return permissionsNotAsked = text
        }
        absent.append(need.name)
      } else if reply.text != "OK", index < needs.count {
        // Redis checks the command first, and the user need not have access to the trial's key.
        if reply.text?.hasSuffix("'\(TopologyMonitor.trialKey)' key") == true { continue }
        missing.append(need.name)
      } else if need.command == ["CONFIG", "REWRITE"] {
        deniesConfigRewrite = reply.text != "OK"
      }
    }
    (missingPermissions, absentCommands) = (missing, absent)
    mayPublishAsSentinel = forgery.text == "OK"
  }

  /// Parses a reply to `CONFIG GET` or `SENTINEL MASTER`.
  mutating func readSettings(_ reply: RESPValue) {
    for (key, value) in reply.dictionary ?? [:] { settings[key] = value.text }
    if case .error(let text) = reply { settingsRefusal = text }
  }

  /// - Parameter end: The certificate's expiry in seconds since 1970; nil without TLS.
  mutating func readCertificate(end: Int?) {
    certificateDaysLeft = end.map {
      DeploymentFacts.daysLeft(until: $0, now: Int(HostClock.wallMilliseconds / 1000))
    }
  }
}

/// Operator requests, which use their own connections.
extension TopologyMonitor {
  static let askMilliseconds: Int64 = 3000
  private static let subscribingMilliseconds: Int64 = 5000
  /// The commands that Holdfast itself sends. If one is not permitted, a feature breaks.
  static let needs = connectionNeeds + sessionNeeds
  private static let connectionNeeds: [(name: String, command: [String])] = [
    ("INFO", ["INFO", "server"]), ("PING", ["PING"]), ("ROLE", ["ROLE"]),
    ("SELECT", ["SELECT", "1"]),
    ("CLIENT KILL", ["CLIENT", "KILL", "ID", "1"]), ("CLIENT UNBLOCK", ["CLIENT", "UNBLOCK", "1"]),
    ("WAIT", ["WAIT", "1", "1"]), ("PUBLISH", ["PUBLISH", "holdfast:barrier", ""]),
    ("SUBSCRIBE", ["SUBSCRIBE", "__holdfast__:gap"]), ("MULTI", ["MULTI"]), ("EXEC", ["EXEC"]),
    ("SCAN", ["SCAN", "0"]), ("TIME", ["TIME"]), ("SCRIPT LOAD", ["SCRIPT", "LOAD", "return 1"]),
    ("EVAL", ["EVAL", "return 1", "0"]),
    ("EVALSHA", ["EVALSHA", String(repeating: "0", count: 40), "0"]),
  ]
  private static let forgery = ["PUBLISH", "__sentinel__:hello", "x"]
  /// The commands that sentinels use to promote or reconfigure a node (`sentinel.c`,
  /// `sentinelSendSlaveOf`). Our user does not need permission for them, but they must exist.
  static let sentinelNeeds: [(name: String, command: [String])] = [
    ("SLAVEOF", ["SLAVEOF", "NO", "ONE"]), ("CONFIG", ["CONFIG", "REWRITE"]),
  ]

  static func trials(as user: String) -> [[String]] {
    ([forgery] + (needs + sentinelNeeds).map(\.command)).map { ["ACL", "DRYRUN", user] + $0 }
  }

  /// Queries all known sentinels and nodes concurrently, and adds the results to `known`, whose
  /// settings decide which permissions are checked.
  package func examine(_ known: DeploymentFacts) async -> DeploymentFacts {
    guard configuration.cluster == nil else { return await examineCluster(known) }
    let permissions = known.features.permissions(in: known.kind)
    let status = status
    // Our password must not reach another deployment's nodes, and its sentinels do not count.
    let ownSentinels = status.sentinels.filter { !$0.isForeign }
    var addresses: [NodeAddress] = []
    // A node that sentinels report but that is not in use yet may explain an outage.
    let named = [status.view.address] + ownSentinels.map(\.master)
    for node in named.compactMap({ $0 }) + status.replicas.map(\.address)
    where !addresses.contains(node) { addresses.append(node) }
    // `masterauth` is never sent to an address that is known only from a sentinel's vote.
    let own = [status.view.address].compactMap { $0 } + status.replicas.map(\.address)
    let nodes = addresses
    async let askedNodes = inOrder(nodes) { node in
      await self.ask(
        node: node, besides: own.contains(node) ? own.filter { $0 != node } : [], permissions, known
      )
    }
    let sentinels = await inOrder(ownSentinels) {
      await self.ask(sentinel: $0.address, permissions)
    }
    var facts = known
    facts.nodes = DeploymentFacts.Server.distinct(await askedNodes.map { ($0.info["run_id"], $0) })
    facts.foreignSentinels = status.sentinels.filter(\.isForeign).map { .init($0.address) }
    // Subscriptions are still being established right after startup.
    let isSettled =
      status.masterSinceMilliseconds.map {
        Self.nowMilliseconds - $0 > Self.subscribingMilliseconds
      } ?? false
    var counted: [(id: String?, server: DeploymentFacts.Server)] = []
    for (sentinel, var server) in zip(ownSentinels, sentinels) {
      if isSettled { server.isSubscribed = sentinel.isSubscribed }
      if sentinel.isForgotten, server.failure != nil {
        facts.forgottenSentinels.append(server)
      } else {
        counted.append((sentinel.id, server))
      }
    }
    facts.sentinels = DeploymentFacts.Server.distinct(counted)
    facts.clonedSentinels = DeploymentFacts.Server.clones(among: sentinels)
    return facts
  }

  private func collect(
    _ dialer: Dialer, user: String, _ tls: TLS?,
    _ read: (inout FactCollector<ConnectionError>) async throws(ConnectionError) -> Void
  ) async -> DeploymentFacts.Server {
    var end: Int?
    var collector = FactCollector<ConnectionError>(dialer.address, user: user) {
      (commands) async throws(ConnectionError) in
      let answer = try await self.ask(dialer, commands)
      end = answer.certificateEnd
      return answer.replies
    }
    do {
      try await read(&collector)
    } catch {
      collector.server.failure = error.failure.reason
      end = await refusedCertificateEnd(error, dialer.address, tls)
    }
    collector.server.readCertificate(end: end)
    return collector.server
  }

  private func ask(
    sentinel address: NodeAddress, _ permissions: [Permission]
  ) async -> DeploymentFacts.Server {
    guard case .sentinels(_, let name) = configuration.mode else { return .init(address) }
    let dialer = Dialer(sentinel: address, .operators, configuration, group)
    let user = configuration.sentinelCredentials()?.username ?? "default"
    return await collect(dialer, user: user, configuration.sentinelTLS) {
      (collector) async throws(ConnectionError) in
      let record = try await collector.readSentinel(masterName: name)
      // Report the configured quorum of a restricted sentinel, but only if slow nodes are avoided:
      // otherwise no daemon would restore it.
      if configuration.policy.avoidsSlowNodes, let record, record.restriction != .lifted {
        collector.server.settings["quorum"] = "\(record.quorum)"
        collector.server.quorumRefusal = nil
      }
      // A server that does not monitor the master has its own finding.
      guard collector.server.settingsRefusal == nil else { return }
      try await collector.readDenied(of: permissions, isSentinel: true)
    }
  }

  func ask(
    node address: NodeAddress, besides others: [NodeAddress], _ permissions: [Permission],
    _ known: DeploymentFacts
  ) async -> DeploymentFacts.Server {
    let dialer = Dialer(node: address, .operators, configuration, group)
    let user = configuration.redisCredentials()?.username ?? "default"
    var node = await collect(dialer, user: user, configuration.redisTLS) {
      (collector) async throws(ConnectionError) in
      let replies = try await collector.readNode(
        isCluster: known.cluster != nil, extra: [["ACL", "WHOAMI"]])
      try await collector.readCommands()
      try await collector.readReplicationLogin(at: others, askAnonymously)
      try await collector.readDenied(of: permissions, isSentinel: false)
      if known.failover.hostLoss == nil, known.kind != .single {
        await collector.readDirectClients()
      }
      var report = collector.server
      if case .error = replies[0] {
        report.info["acl-user"] = configuration.redisCredentials()?.username
      } else {
        report.info["acl-user"] = replies[0].text
      }
      report.isOpen = await isOpen(address)
      if report.permissionsNotAsked == nil {
        report.deniedToApps = try await deniedToApps(known, user: user, dialer)
      }
      collector.server = report
    }
    // A second timeout would only delay the report.
    if let failure = node.failure, failure != ProbeFailure.timedOut.reason {
      node.isHeldByGuard = await isHeldByGuard(address)
    }
    return node
  }

  /// A waiting guard closes a connection that sends anything else first, even a login.
  private func isHeldByGuard(_ address: NodeAddress) async -> Bool {
    var probe = ServerProbe(
      credentials: nil, tls: configuration.redisTLS, names: configuration.names)
    probe.timeoutMilliseconds = ServerLinks.replyMilliseconds
    let replies = try? await probe.ask([[GuardMark.beaconCommand]], at: address)
    return replies?.first?.dictionary != nil
  }

  /// Whether a node answers without a password; nil if unknown.
  private func isOpen(_ address: NodeAddress) async -> Bool? {
    guard configuration.redisCredentials() != nil else { return nil }
    guard let reply = await askAnonymously(["PING"], at: address) else { return nil }
    if case .error(let text) = reply { return text.hasPrefix("NOAUTH") ? false : nil }
    return true
  }

  func askAnonymously(_ command: [String], at address: NodeAddress) async -> RESPValue? {
    let dialer = Dialer(node: address, .operators, configuration, group, isAnonymous: true)
    return try? await ask(dialer, [command]).replies.first
  }

  func ask(
    _ dialer: Dialer, _ commands: [[String]]
  ) async throws(ConnectionError) -> (replies: [RESPValue], certificateEnd: Int?) {
    var dialer = dialer
    let connection = try await dialer.open()
    defer { connection.close() }
    let replies = try await connection.ask(commands, timeoutMilliseconds: Self.askMilliseconds)
    let certificateEnd = await connection.certificateEnd
    return (replies, certificateEnd)
  }
}
