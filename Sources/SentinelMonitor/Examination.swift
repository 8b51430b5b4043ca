// SPDX-License-Identifier: Apache-2.0

import Clocks
public import Doctor
public import Failover
import Glibc
import NIOCore
import NIOSSL
import RESP
import Synchronization

extension DeploymentFacts.Server {
  init(_ address: NodeAddress) { self.init(host: address.host, port: address.port) }

  /// Takes the lines of `INFO`, which was asked for at `asked` and answered by `now`, in
  /// milliseconds of this host's clock.
  mutating func readInfo(_ reply: RESPValue, asked: Int64, now: Int64) {
    if case .error(let text) = reply { failure = "INFO failed: \(text)" }
    reply.forEachInfoLine { name, value in
      info[String(decoding: name, as: UTF8.self)] = String(decoding: value, as: UTF8.self)
    }
    // Redis 7 tells its time in INFO. The time is of some moment between question and answer: a
    // slow answer is no skew.
    if let time = info["server_time_usec"].flatMap({ Int64($0) }).map({ $0 / 1000 }) {
      skewMilliseconds = time > now ? time - now : min(0, time - asked)
    }
  }

  /// Takes answers to ``SentinelMonitor/trials(as:)``: `OK`, or a text that says why not, and is no
  /// error (`acl.c`, `aclCommand`).
  mutating func readPermissions(_ replies: [RESPValue]) {
    guard let forgery = replies.first else { return permissionsNotAsked = "no answer" }
    let (needs, sentinelNeeds) = (SentinelMonitor.needs, SentinelMonitor.sentinelNeeds)
    var (missing, absent): ([String], [String]) = ([], [])
    for (index, (need, reply)) in zip(needs + sentinelNeeds, replies.dropFirst()).enumerated() {
      if case .error(let text) = reply {
        guard text.hasPrefix("ERR Command '"), text.hasSuffix("not found") else {
          return permissionsNotAsked = text
        }
        absent.append(need.name)
      } else if reply.text != "OK", index < needs.count {
        // Redis checks the command first, and the user need not have access to the trial's key.
        if reply.text?.hasSuffix("'\(SentinelMonitor.trialKey)' key") == true { continue }
        missing.append(need.name)
      }
    }
    (missingPermissions, absentCommands) = (missing, absent)
    mayPublishAsSentinel = forgery.text == "OK"
  }

  /// - Parameter end: Of its certificate, in seconds since 1970; nil: it speaks no TLS.
  mutating func readCertificate(end: Int?) {
    certificateDaysLeft = end.map {
      DeploymentFacts.daysLeft(until: $0, now: Int(HostClock.wallMilliseconds / 1000))
    }
  }
}

/// Questions for operators, asked on connections of their own.
extension SentinelMonitor {
  /// Parameters of Redis that matter for failovers and sessions; none of them is a secret.
  private static let parameters = [
    "maxmemory", "maxmemory-policy", "save", "appendonly", "min-replicas-to-write",
    "repl-backlog-size", "replica-priority", "replica-read-only", "timeout",
    "client-output-buffer-limit", "port", "tls-auth-clients", "proto-max-bulk-len",
    "client-query-buffer-limit",
  ]
  private static let askMilliseconds: Int64 = 3000
  private static let subscribingMilliseconds: Int64 = 5000
  /// At how many other nodes a node's login is tried.
  private static let loginsMax = 4
  /// What Holdfast sends for its own ends: if one of them is not allowed, something that is
  /// promised does not work.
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
  /// What sentinels send to promote a node, and to make it follow another (`sentinel.c`,
  /// `sentinelSendSlaveOf`). No user of ours may run them, but the node must have them.
  static let sentinelNeeds: [(name: String, command: [String])] = [
    ("SLAVEOF", ["SLAVEOF", "NO", "ONE"]), ("CONFIG", ["CONFIG", "REWRITE"]),
  ]

  private static func trials(as user: String) -> [[String]] {
    ([forgery] + (needs + sentinelNeeds).map(\.command)).map { ["ACL", "DRYRUN", user] + $0 }
  }

  /// Asks every sentinel and node known, all at once. Other facts are left as they are at first.
  public func examine() async -> DeploymentFacts {
    let status = status
    // Another deployment's nodes get no password of ours, and its sentinels do not count.
    let ownSentinels = status.sentinels.filter { !$0.isStranger }
    var addresses: [NodeAddress] = []
    // A node that sentinels name and nobody uses yet may be the reason for an outage.
    let named = [status.view.address] + ownSentinels.map(\.master)
    for node in named.compactMap({ $0 }) + status.replicas.map(\.address)
    where !addresses.contains(node) { addresses.append(node) }
    // No node's `masterauth` is tried where only a sentinel's word leads.
    let own = [status.view.address].compactMap { $0 } + status.replicas.map(\.address)
    let nodes = addresses
    async let askedNodes = inOrder(nodes) { node in
      await self.ask(node: node, besides: own.contains(node) ? own.filter { $0 != node } : [])
    }
    let sentinels = await inOrder(ownSentinels) { await self.ask(sentinel: $0.address) }
    var facts = DeploymentFacts()
    facts.nodes = DeploymentFacts.Server.distinct(await askedNodes.map { ($0.info["run_id"], $0) })
    facts.strangerSentinels = status.sentinels.filter(\.isStranger).map { .init($0.address) }
    // Right after the start subscriptions are still being made.
    let isSettled =
      status.masterSinceMilliseconds.map {
        Self.nowMilliseconds - $0 > Self.subscribingMilliseconds
      } ?? false
    var counted: [(id: String?, server: DeploymentFacts.Server)] = []
    for (sentinel, var server) in zip(ownSentinels, sentinels) {
      if isSettled { server.isHeard = sentinel.isHeard }
      if sentinel.isForgotten, server.failure != nil {
        facts.forgottenSentinels.append(server)
      } else {
        counted.append((sentinel.id, server))
      }
    }
    facts.sentinels = DeploymentFacts.Server.distinct(counted)
    return facts
  }

  /// What `ask` gives for each item, all asked at once.
  private func inOrder<Item: Sendable>(
    _ items: [Item], _ ask: @escaping @Sendable (Item) async -> DeploymentFacts.Server
  ) async -> [DeploymentFacts.Server] {
    await withTaskGroup(of: (Int, DeploymentFacts.Server).self) { tasks in
      for (index, item) in items.enumerated() { tasks.addTask { (index, await ask(item)) } }
      var answers: [(Int, DeploymentFacts.Server)] = []
      for await answer in tasks { answers.append(answer) }
      return answers.sorted { $0.0 < $1.0 }.map(\.1)
    }
  }

  /// Tries a node's login for its master at other nodes, as it may have to follow any of them. An
  /// old password shows only after a failover, when no replica is linked any more.
  private func masterPasswordRefusal(
    _ login: [String], at others: [NodeAddress]
  ) async -> String? {
    for other in others.prefix(Self.loginsMax) {
      let stranger = Dialer(node: other, .operators, configuration, group, isAnonymous: true)
      guard case .error(let text)? = try? await ask(stranger, [["AUTH"] + login]).replies.first
      else { continue }
      return "\(other): \(text)"
    }
    return nil
  }

  /// Sends `SENTINEL FAILOVER` to one sentinel after another until one takes it. Returns what they
  /// said where none does.
  ///
  /// Only the sentinel that leads a failover knows of it, and two that lead may promote two nodes.
  /// So all hosts ask the same one first, and none is asked after one that may have begun.
  public func commandFailover() async -> Result<NodeAddress, FailoverRefusal> {
    guard case .sentinels(_, let name) = configuration.mode else {
      return .failure(
        FailoverRefusal(reason: "there are no sentinels because redis.address is set"))
    }
    var reasons: [String] = []
    for sentinel in status.sentinelsToCommand {
      var dialer = Dialer(sentinel: sentinel.address, .operators, configuration, group)
      let connection: RESPConnection
      do throws(ConnectionError) {
        connection = try await dialer.open()
      } catch {
        reasons.append("\(sentinel.address): \(error.failure.reason)")
        continue
      }
      defer { connection.close() }
      do throws(ConnectionError) {
        let replies = try await connection.ask(
          [["SENTINEL", "FAILOVER", name]], timeoutMilliseconds: Self.askMilliseconds)
        guard case .error(let text)? = replies.first else { return .success(sentinel.address) }
        reasons.append("\(sentinel.address): \(text)")
        if text.contains("INPROG") {
          reasons = ["\(sentinel.address) reports that a failover is already in progress"]
          break
        }
      } catch {
        reasons = [
          "\(sentinel.address) did not reply to SENTINEL FAILOVER: \(error.failure.reason)"
        ]
        break
      }
    }
    return .failure(
      FailoverRefusal(
        reason: reasons.isEmpty ? "no sentinel is reachable" : reasons.joined(separator: "; ")))
  }

  private func ask(sentinel address: NodeAddress) async -> DeploymentFacts.Server {
    var report = DeploymentFacts.Server(address)
    guard case .sentinels(_, let name) = configuration.mode else { return report }
    let asked = HostClock.wallMilliseconds
    do {
      let (replies, end) = try await ask(
        Dialer(sentinel: address, .operators, configuration, group),
        [["INFO"], ["SENTINEL", "MASTER", name], ["SENTINEL", "CKQUORUM", name]])
      report.readInfo(replies[0], asked: asked, now: HostClock.wallMilliseconds)
      report.readCertificate(end: end)
      report.info["role"] = "sentinel"
      for (key, value) in replies[1].dictionary ?? [:] { report.settings[key] = value.text }
      if case .error(let text) = replies[1] { report.settingsRefusal = text }
      if case .error(let text) = replies[2] { report.quorumRefusal = text }
    } catch {
      report.failure = error.failure.reason
      report.readCertificate(
        end: await refusedCertificateEnd(error, address, configuration.sentinelTLS))
    }
    return report
  }

  private func ask(
    node address: NodeAddress, besides others: [NodeAddress]
  ) async -> DeploymentFacts.Server {
    var report = DeploymentFacts.Server(address)
    let questions = Self.parameters.map { ["CONFIG", "GET", $0] }
    let user = configuration.redisCredentials()?.username ?? "default"
    let trials = Self.trials(as: user)
    let asked = HostClock.wallMilliseconds
    do {
      let (replies, end) = try await ask(
        Dialer(node: address, .operators, configuration, group),
        [["INFO"], ["ACL", "WHOAMI"], ["CONFIG", "GET", "master*"]] + questions + trials)
      report.readInfo(replies[0], asked: asked, now: HostClock.wallMilliseconds)
      report.readCertificate(end: end)
      if case .error = replies[1] {} else { report.info["acl-user"] = replies[1].text }
      let master = replies[2].dictionary?.compactMapValues(\.text) ?? [:]
      report.hasMasterPassword = master["masterauth"].map { !$0.isEmpty }
      if let password = master["masterauth"], !password.isEmpty {
        let login = [master["masteruser"] ?? "", password].filter { !$0.isEmpty }
        report.masterPasswordRefusal = await masterPasswordRefusal(login, at: others)
      }
      for reply in replies.dropFirst(3).prefix(questions.count) {
        for (key, value) in reply.dictionary ?? [:] { report.settings[key] = value.text }
        if case .error(let text) = reply { report.settingsRefusal = text }
      }
      report.completeSettingsFromInfo()
      report.isOpen = await isOpen(address)
      report.readPermissions(Array(replies.suffix(trials.count)))
      if report.permissionsNotAsked != nil {
        let dialer = Dialer(node: address, .operators, configuration, group)
        let answer = try? await ask(dialer, Self.neededCommands.map { ["COMMAND", "INFO", $0] })
        report.readCommands(answer?.replies ?? [])
      }
    } catch {
      report.failure = error.failure.reason
      report.readCertificate(
        end: await refusedCertificateEnd(error, address, configuration.redisTLS))
    }
    return report
  }

  /// When the certificate ends for which a connection has failed; nil: there was another reason.
  /// The TLS library does not say why it refuses one, and most often the time is over.
  private func refusedCertificateEnd(
    _ error: ConnectionError, _ address: NodeAddress, _ tls: TLS?
  ) async -> Int? {
    guard case .tls = error.failure, let tls else { return nil }
    let end = Mutex<Int?>(nil)
    let connection = try? await RESPConnection.connect(
      to: address, tls: tls, names: configuration.names,
      timeoutMilliseconds: Self.askMilliseconds, group: group,
      verify: { certificates, verdict in
        end.withLock { $0 = certificates.first?.notValidAfter }
        verdict.succeed(.failed)
      })
    // Ends with the handshake: nothing is sent.
    _ = try? await connection?.ask([["PING"]], timeoutMilliseconds: Self.askMilliseconds)
    connection?.close()
    return end.withLock { $0 }
  }

  /// Whether a node answers without a password; nil: not known.
  private func isOpen(_ address: NodeAddress) async -> Bool? {
    guard configuration.redisCredentials() != nil else { return nil }
    let stranger = Dialer(node: address, .operators, configuration, group, isAnonymous: true)
    guard let reply = try? await ask(stranger, [["PING"]]).replies.first else { return nil }
    if case .error(let text) = reply { return text.hasPrefix("NOAUTH") ? false : nil }
    return true
  }

  private func ask(
    _ dialer: Dialer, _ commands: [[String]]
  ) async throws(ConnectionError) -> (replies: [RESPValue], certificateEnd: Int?) {
    var dialer = dialer
    let connection = try await dialer.open()
    defer { connection.close() }
    let replies = try await connection.ask(commands, timeoutMilliseconds: Self.askMilliseconds)
    return (replies, await connection.certificateEnd)
  }
}

/// Why no sentinel began a failover.
public struct FailoverRefusal: Error, Sendable {
  /// In their words.
  public let reason: String
}
