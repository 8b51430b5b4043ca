// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Platform
import RESP

/// Asks one server for the facts that both doctor and `holdfast init` need. It changes nothing.
package struct FactCollector<Failure: Error> {
  /// Parameters of Redis that matter for failovers and sessions; none of them is a secret.
  private static var parameters: [String] {
    [
      "maxmemory", "maxmemory-policy", "save", "appendonly", "min-replicas-to-write",
      "repl-backlog-size", "replica-priority", "replica-read-only", "timeout",
      "client-output-buffer-limit", "port", "tls-auth-clients", "proto-max-bulk-len",
      "client-query-buffer-limit", GuardMark.parameter, ResyncDelay.parameters,
    ] + Doctor.lazyFreeParameters + Doctor.compactValueLimits.map(\.parameter)
  }

  /// The maximum number of other nodes at which a node's `masterauth` is tested.
  private static var loginsMax: Int { 4 }

  package var server: DeploymentFacts.Server
  private let user: String
  private let ask: ([[String]]) async throws(Failure) -> [RESPValue]

  /// - Parameter ask: Sends commands as `user`, on one connection.
  package init(
    _ address: NodeAddress, user: String,
    ask: @escaping ([[String]]) async throws(Failure) -> [RESPValue]
  ) {
    self.server = DeploymentFacts.Server(address)
    self.user = user
    self.ask = ask
  }

  @discardableResult
  package mutating func readSentinel(masterName: String) async throws(Failure) -> MasterRecord? {
    // One connection for all, because an address may lead to several sentinels.
    let replies = try await askWithInfo([
      ["SENTINEL", "MASTER", masterName], ["SENTINEL", "CKQUORUM", masterName],
      ["SENTINEL", "MYID"],
    ])
    server.info["role"] = "sentinel"
    server.readSettings(replies[0])
    if case .error(let text) = replies[1] { server.quorumRefusal = text }
    if case .bulk = replies[2] { server.sentinelID = replies[2].text }
    return MasterRecord(replies[0])
  }

  /// Returns the replies to the `extra` commands.
  @discardableResult
  package mutating func readNode(isCluster: Bool, extra: [[String]] = []) async throws(Failure)
    -> [RESPValue]
  {
    let names: [String] = Self.parameters + (isCluster ? ClusterFacts.parameters : [])
    let queries: [[String]] = names.map { ["CONFIG", "GET", $0] }
    let trial = DefaultUserTrial(user: user)
    let replies = try await askWithInfo(extra + queries + trial.commands)
    for reply in replies.dropFirst(extra.count).prefix(queries.count) { server.readSettings(reply) }
    server.completeSettingsFromInfo()
    server.mayDefaultUserWrite = trial.mayWrite(replies)
    return Array(replies.prefix(extra.count))
  }

  /// Finds the commands of Holdfast and the sentinels that a node lacks or denies.
  package mutating func readCommands() async throws(Failure) {
    let trials = TopologyMonitor.trials(as: user)
    // Try one command first. The status check repeats these trials, and a user without `ACL DRYRUN`
    // would cause dozens of errors each time.
    if case .error(let text) = try await ask([trials[0]])[0], !text.hasSuffix("not found") {
      server.permissionsNotAsked = text
    } else {
      server.readPermissions(try await ask(trials))
    }
    guard server.permissionsNotAsked != nil else { return }
    let names = TopologyMonitor.neededCommands
    guard let reply = try? await ask([["COMMAND", "INFO"] + names])[0] else {
      return server.readCommands([])
    }
    server.readCommands(reply.elements?.map { .array([$0]) } ?? names.map { _ in reply })
  }

  /// Tests a node's `masterauth` at the other nodes, since it may have to replicate any of them. An
  /// outdated password would otherwise show only when replication breaks after a failover.
  package mutating func readReplicationLogin(
    at others: [NodeAddress], _ askAnonymously: ([String], NodeAddress) async -> RESPValue?
  ) async throws(Failure) {
    let settings = try await ask([["CONFIG", "GET", "master*"]])[0].dictionary
    guard let password = settings?["masterauth"]?.text else { return }
    server.hasMasterPassword = !password.isEmpty
    let login = ["AUTH", settings?["masteruser"]?.text ?? "", password].filter { !$0.isEmpty }
    for other in others.prefix(Self.loginsMax) {
      let reply = await askAnonymously(password.isEmpty ? ["PING"] : login, other)
      guard case .error(let text)? = reply, !password.isEmpty || text.hasPrefix("NOAUTH") else {
        continue
      }
      if case .busy = ConnectionError.classify(text).failure { continue }
      return server.masterPasswordRefusal = "\(other): \(text)"
    }
  }

  /// Counts a master's clients other than Holdfast, sentinels and replicas.
  package mutating func readDirectClients() async {
    guard server.role == "master", let reply = try? await ask([["CLIENT", "LIST"]])[0],
      case .bulk = reply, let list = reply.text
    else { return }
    server.directClientCount = list.split(separator: "\n").count { line in
      let fields = line.split(separator: " ")
      func value(_ name: String) -> Substring {
        fields.first { $0.hasPrefix("\(name)=") }?.dropFirst(name.count + 1) ?? ""
      }
      // The connection that asks may have no name.
      return !value("name").hasPrefix("holdfast:") && !value("name").hasPrefix("sentinel-")
        && !value("flags").contains("S") && !["client", "client|list"].contains(value("cmd"))
    }
  }

  /// Tries those of the permissions that apply to this kind of server.
  package mutating func readDenied(of permissions: [Permission], isSentinel: Bool)
    async throws(Failure)
  {
    server.info["acl-user"] = user
    server.deniedPermissions = try await PermissionTrials.deniedPermissions(
      of: permissions.filter { $0.isForSentinels == isSentinel }, user: user, ask: ask)
    // Without its channel, the barrier works as it does on a cluster.
    guard server.deniedPermissions.contains(where: { $0.permission == .barrierChannel }),
      try await PermissionTrials.deniedPermissions(
        of: Feature.barrier(in: .cluster), user: user, ask: ask
      ).isEmpty
    else { return }
    server.deniedPermissions.removeAll { $0.permission == .barrierChannel }
  }

  private mutating func askWithInfo(_ commands: [[String]]) async throws(Failure) -> [RESPValue] {
    let asked = HostClock.wallMilliseconds
    let replies = try await ask([["INFO"]] + commands)
    server.readInfo(replies[0], asked: asked, now: HostClock.wallMilliseconds)
    return Array(replies.dropFirst())
  }
}
