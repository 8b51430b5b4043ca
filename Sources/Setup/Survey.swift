// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import RESP
import Monitor
import Wording

/// Collects the facts that decide which features a deployment supports. It changes nothing.
struct Survey: Sendable {
  private typealias Server = DeploymentFacts.Server

  /// How many servers are queried at a time.
  private static let concurrencyMax = 32
  /// Redis delays a first sync by five seconds.
  private static let syncTimeout = Duration.seconds(15)
  private static let parameters =
    ["replica-priority", "min-replicas-to-write"] + ClusterFacts.parameters

  private let sentinels: Prober
  private let redis: Prober
  private let target: Target
  private let permissions: [Permission]

  init(_ request: SetupRequest, sentinels: Prober, redis: Prober, target: Target) {
    self.sentinels = sentinels
    self.redis = redis
    self.target = target
    permissions =
      (target.isCluster ? Permission.cluster : [])
      + request.wantedFeatures(for: target.kind).permissions(in: target.kind)
  }

  /// Gives replicas time to finish their sync. Throws if the sentinels cannot work together.
  func settledFacts(
    about servers: Servers, progress: (String) -> Void
  ) async throws(SetupError) -> DeploymentFacts {
    var result = await facts(about: servers)
    if let finding = Doctor.sharedIDFinding(DeploymentFacts.Server.clones(among: result.sentinels))
    {
      throw SetupError("\(finding.subject): \(finding.title). \(finding.advice)")
    }
    guard !result.syncingReplicas.isEmpty else { return result }
    progress("Waiting for \(counted(result.syncingReplicas.count, "replica")) to finish syncing...")
    let deadline = ContinuousClock.now + Self.syncTimeout
    while !result.syncingReplicas.isEmpty, .now < deadline {
      try? await Task.sleep(for: .seconds(1))
      result = await facts(about: servers)
    }
    return result
  }

  private func facts(about servers: Servers) async -> DeploymentFacts {
    var facts = DeploymentFacts()
    facts.masterName = target.master
    if target.isCluster {
      facts.cluster = ClusterFacts()
      facts.cluster?.shards = servers.shards.map {
        .init(master: "\($0.master)", replicas: $0.replicas.map(\.description))
      }
    }
    facts.sentinels = await all(servers.sentinels) { await ask(sentinel: $0) }
    facts.nodes = await all(servers.shards.flatMap { [$0.master] + $0.replicas }) {
      await ask(node: $0)
    }
    return facts
  }

  /// Queries the servers in order. A server with several addresses is returned once.
  private func all(
    _ addresses: [NodeAddress], _ ask: @escaping @Sendable (NodeAddress) async -> Server
  ) async -> [Server] {
    let answers = await withTaskGroup(of: (Int, Server).self) { tasks in
      var answers: [(Int, Server)] = []
      for (index, address) in addresses.withoutDuplicates.enumerated() {
        if index >= Self.concurrencyMax, let answer = await tasks.next() { answers.append(answer) }
        tasks.addTask { (index, await ask(address)) }
      }
      for await answer in tasks { answers.append(answer) }
      return answers
    }
    return Server.distinct(answers.sorted { $0.0 < $1.0 }.map { ($0.1.info["run_id"], $0.1) })
  }

  private func ask(sentinel address: NodeAddress) async -> Server {
    var server = await ask(
      address, sentinels, settings: [["SENTINEL", "MASTER", target.master ?? ""]],
      permissions.filter(\.isForSentinels))
    let quorumCheck = ["SENTINEL", "CKQUORUM", target.master ?? ""]
    // One connection for all, because an address may lead to several sentinels.
    if server.failure == nil,
      let replies = try? await sentinels.ask(
        [["INFO", "server"], quorumCheck, ["SENTINEL", "MYID"]], at: address
      ).replies
    {
      server.info["run_id"] = replies.first?.infoField("run_id")
      server.readSentinelID(replies.last)
      if case .error(let text)? = replies.dropFirst().first { server.quorumRefusal = text }
    }
    return server
  }

  private func ask(node address: NodeAddress) async -> Server {
    var server = await ask(
      address, redis, settings: Self.parameters.map { ["CONFIG", "GET", $0] },
      permissions.filter { !$0.isForSentinels })
    guard server.transactionReplay == .unknown else { return server }
    let trial = DefaultUserTrial(user: redis.user)
    let replies: [RESPValue]? = try? await redis.ask(trial.commands, at: address).replies
    server.mayDefaultUserWrite = trial.mayWrite(replies ?? [])
    return server
  }

  private func ask(
    _ address: NodeAddress, _ prober: Prober, settings: [[String]], _ permissions: [Permission]
  ) async -> Server {
    var server = Server(host: address.host, port: address.port)
    do throws(SetupError) {
      let replies = try await prober.ask([["INFO"]] + settings, at: address).replies
      if let info = replies.first { server.readInfoLines(info) }
      for reply in replies.dropFirst() {
        for (key, value) in reply.dictionary ?? [:] { server.settings[key] = value.text }
      }
      server.info["acl-user"] = prober.user
      server.deniedPermissions = try await PermissionTrials.deniedPermissions(
        of: permissions, user: prober.user
      ) {
        (commands) async throws(SetupError) in try await prober.ask(commands, at: address).replies
      }
    } catch {
      server.failure = error.description
    }
    return server
  }
}

extension DeploymentFacts {
  /// The replicas that answer, but do not follow their master's stream yet.
  var syncingReplicas: [String] {
    nodes.filter {
      $0.failure == nil && $0.role == "slave" && $0.info["master_link_status"] == "down"
    }.map(\.address)
  }
}
