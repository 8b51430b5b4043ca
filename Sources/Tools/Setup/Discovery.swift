// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Monitor
import Wording

/// The servers of a deployment. Both lists are empty for a single Redis.
struct Servers {
  var sentinels: [NodeAddress] = []
  var shards: [(master: NodeAddress, replicas: [NodeAddress])] = []
}

/// Finds the servers of a deployment, and checks that this host can connect to it.
struct Discovery {
  /// One sentinel's view of a master.
  private struct Report {
    let name: String
    let address: NodeAddress
    let epoch: Int64
    let sentinelCount: Int64

    init?(_ value: RESPValue) {
      let fields = Fields(value)
      guard let name = fields["name"].text,
        let address = NodeAddress(host: fields.text("ip"), portText: fields.text("port"))
      else { return nil }
      self.name = name
      self.address = address
      epoch = Int64(fields.text("config-epoch")) ?? 0
      sentinelCount = Int64(Int32(fields.text("num-other-sentinels")) ?? 0) + 1
    }
  }

  private(set) var target: Target
  private(set) var warnings: [String] = []
  let sentinels: Prober
  let redis: Prober
  private let anonymous: Prober
  private let progress: (String) -> Void

  init(_ request: SetupRequest, progress: @escaping (String) -> Void) throws(SetupError) {
    target = try Target(request)
    var tls: TLS?
    if target.usesTLS { tls = try request.tls.client() }
    sentinels = try Prober(.sentinel, login: request.sentinel, tls: tls, map: request.addressMap)
    redis = try Prober(.redis, login: request.redis, tls: tls, map: request.addressMap)
    anonymous = try Prober(nil, login: SetupRequest.Login(), tls: tls, map: request.addressMap)
    self.progress = progress
  }

  /// Completes `target` with its kind and master name, and returns the deployment's servers.
  mutating func run() async throws(SetupError) -> Servers {
    if target.role == .sentinel { return try await findSentinelServers() }
    let (address, mode) = try await identify()
    if mode == "sentinel", target.role == .redis {
      throw SetupError("\(address) is a sentinel, not a Redis. Use --sentinels.")
    }
    if target.isCluster, mode != "cluster" {
      throw SetupError("\(address) is not a cluster node. Check the address and cluster-enabled.")
    }
    let role: SetupRequest.Role = mode == "sentinel" ? .sentinel : .redis
    target.role = role
    target.defaultPorts = [target.defaultPorts.contains(address.port) ? address.port : role.port]
    if target.role == .sentinel { return try await findSentinelServers() }
    guard target.master == nil else {
      throw SetupError("--master needs the sentinels' addresses, but \(address) is not a sentinel.")
    }
    if mode == "cluster" {
      target.isCluster = true
      let cluster = ClusterDiscovery(target: target, redis: redis, progress: progress)
      return try await cluster.run(warnings: &warnings)
    }
    guard target.addresses.count == 1 else { throw Self.notASentinel(address, mode: mode) }
    _ = try await check(master: address)
    warnings.append(
      "This configuration uses a single Redis without Sentinel, so it cannot fail over. If the "
        + "deployment has sentinels, run this command with their addresses.")
    return Servers(shards: [(address, [])])
  }

  /// The first server that answers, and its mode: `sentinel`, `cluster` or `standalone`.
  private func identify() async throws(SetupError) -> (NodeAddress, String) {
    var failures: [String] = []
    var tried: Set<NodeAddress> = []
    // A server that asks for a password shows that the port is right.
    var isPortKnown = false
    for port in target.defaultPorts where !isPortKnown {
      for address in target.addresses(defaultPort: port) where tried.insert(address).inserted {
        progress("Connecting to \(address)...")
        do throws(SetupError) {
          let mode = try await mode(of: address)
          return (address, mode)
        } catch {
          failures.append(error.description)
          if error.isLoginRefused { isPortKnown = true }
        }
      }
    }
    throw SetupError("No server could be queried." + failures.map { "\n  \($0)" }.joined())
  }

  /// A server that requires a password reveals its mode only after a login.
  private func mode(of address: NodeAddress) async throws(SetupError) -> String {
    func ask(_ prober: Prober) async throws(SetupError) -> String {
      try await prober.ask(at: address).hello["mode"]?.text ?? "standalone"
    }
    if target.role == .redis { return try await ask(redis) }
    let failure: SetupError
    do throws(SetupError) { return try await ask(anonymous) } catch { failure = error }
    guard failure.isLoginRefused else { throw failure }
    // Redis' password is not sent to a server that is evidently a sentinel.
    if address.port == SetupRequest.Role.sentinel.port || target.master != nil {
      return try await ask(sentinels)
    }
    var rejections: [String] = []
    for prober in [sentinels, redis] where prober.hasPassword {
      do throws(SetupError) { return try await ask(prober) } catch {
        rejections.append(error.description)
      }
    }
    if rejections.count == 1 {
      rejections[0] +=
        redis.hasPassword
        ? " A sentinel needs --sentinel-password-file." : " Redis needs --redis-password-file."
    }
    throw rejections.isEmpty ? failure : SetupError(rejections.joined(separator: "\n  "))
  }

  /// The survey may meet the same failure. Equal texts let `init` print it once.
  static func warning(aboutFailure text: String) -> String { "Cannot check \(text)" }

  private static func notASentinel(_ address: NodeAddress, mode: String?) -> SetupError {
    let text =
      mode == "cluster"
      ? "this is a cluster node, not a sentinel. For a cluster, pass only its nodes as host:port, "
        + "without --sentinels or --master."
      : "this is a Redis server, not a sentinel. Sentinels usually listen on port 26379. For a "
        + "single Redis, use --redis."
    return SetupError("\(address): \(text)", isWrongServer: true)
  }

  private mutating func findSentinelServers() async throws(SetupError) -> Servers {
    let (master, listed) = try await findMaster()
    let replicas = try await check(master: master)
    // The advice must also cover sentinels that were not listed, and replicas that are down.
    let peers = await instances("SENTINELS", at: listed.first).compactMap {
      PeerSentinel($0)?.address
    }
    let down = await instances("REPLICAS", at: listed.first).compactMap { ReplicaRecord($0) }
      .filter(\.flags.isDown).map(\.address)
    return Servers(sentinels: listed + peers, shards: [(master, replicas + down)])
  }

  /// A sentinel's list of its peers or of the replicas; empty if it cannot be read.
  private func instances(_ subcommand: String, at sentinel: NodeAddress?) async -> [RESPValue] {
    guard let sentinel, let name = target.master else { return [] }
    let answer = try? await sentinels.ask([["SENTINEL", subcommand, name]], at: sentinel)
    return answer?.replies.first?.elements ?? []
  }

  /// Returns the master, and the listed sentinels that monitor it.
  private mutating func findMaster() async throws(SetupError) -> (NodeAddress, [NodeAddress]) {
    progress("Querying \(counted(target.addresses.count, "sentinel"))...")
    var answers: [(sentinel: NodeAddress, reports: [Report])] = []
    var failures: [(address: NodeAddress, text: String)] = []
    var names: [String] { answers.flatMap(\.reports).map(\.name) }
    for address in target.addresses {
      if target.isStrayWord(address), target.adoptMaster(address, among: names) { continue }
      do throws(SetupError) {
        let monitored = try await masters(at: address)
        answers.append((address, monitored))
        progress("  \(address): ok")
      } catch {
        // A sentinel that is down may come back, but a Redis server never becomes one.
        guard !error.isWrongServer else { throw error }
        progress("  \(address): failed")
        failures.append((address, error.description))
      }
    }
    guard !answers.isEmpty else {
      throw SetupError("No sentinel could be queried." + failures.map { "\n  \($0.text)" }.joined())
    }
    for (address, text) in failures where !target.adoptMaster(address, among: names) {
      try target.checkUnreachable(address)
      warnings.append(Self.warning(aboutFailure: text))
    }

    let all = answers.flatMap(\.reports)
    let name = try masterName(among: Set(all.map(\.name)).sorted())
    let reports = all.filter { $0.name == name }
    guard let newest = reports.max(by: { $0.epoch < $1.epoch }) else {
      let others = Set(all.map(\.name)).sorted().map(clean).joined(separator: ", ")
      throw SetupError(
        "No sentinel monitors a master named '\(name)'."
          + (others.isEmpty ? " Check --master." : " They monitor: \(others)."))
    }
    target.master = name
    for (sentinel, known) in answers where !known.contains(where: { $0.name == name }) {
      warnings.append("Sentinel \(sentinel) does not monitor '\(name)'. Check its address.")
    }
    if reports.contains(where: { $0.address != newest.address }) {
      warnings.append(
        "The sentinels report different addresses for '\(name)'. Unless a failover is in "
          + "progress, check that they all belong to the same deployment.")
    }
    if newest.sentinelCount > target.addresses.count, target.addresses.count < 3 {
      warnings.append(
        "You listed \(target.addresses.count) of \(newest.sentinelCount) sentinels. The daemon "
          + "discovers the others, but needs a listed one to start. Add them to sentinel.addresses."
      )
    }
    progress("Found the master '\(name)' at \(newest.address).")
    let agreeing = answers.filter { $0.reports.contains { $0.name == name } }
    return (newest.address, agreeing.map(\.sentinel))
  }

  private func masters(at address: NodeAddress) async throws(SetupError) -> [Report] {
    // An ACL user may be limited to the commands that the daemon needs, which exclude MASTERS.
    let commands =
      [["SENTINEL", "MASTERS"]] + (target.master.map { [["SENTINEL", "MASTER", $0]] } ?? [])
    let (hello, replies) = try await sentinels.ask(commands, at: address)
    guard hello["mode"]?.text == "sentinel" else {
      throw Self.notASentinel(address, mode: hello["mode"]?.text)
    }
    if let report = replies.dropFirst().first.flatMap(Report.init) { return [report] }
    guard case .error(let text)? = replies.first else {
      return (replies.first?.elements ?? []).compactMap(Report.init)
    }
    guard case .error(let reason)? = replies.dropFirst().first else {
      throw SetupError(
        "\(address): cannot list the masters (\(text)). Pass the master's name with --master.")
    }
    throw SetupError("\(address): cannot look up the master (\(reason)). Check --master.")
  }

  private func masterName(among names: [String]) throws(SetupError) -> String {
    if let master = target.master { return master }
    guard let name = names.first else {
      throw SetupError("The sentinels monitor no master. Add 'sentinel monitor' to sentinel.conf.")
    }
    guard names.count == 1 else {
      throw SetupError(
        "The sentinels monitor several masters. Choose one with --master:"
          + names.map { "\n  \(clean($0))" }.joined())
    }
    return name
  }

  /// Returns the master's connected replicas. The sentinels may not have discovered them yet.
  private func check(master address: NodeAddress) async throws(SetupError) -> [NodeAddress] {
    let isDiscovered = target.role == .sentinel
    let select = target.database == 0 ? [] : [["SELECT", "\(target.database)"]]
    let answer: (hello: [String: RESPValue], replies: [RESPValue])
    do throws(SetupError) {
      answer = try await redis.ask([["INFO", "replication"]] + select, at: address)
    } catch {
      let hint = isDiscovered && !error.isLoginRefused ? " \(AddressMap.hint)" : ""
      throw SetupError(
        "Cannot connect to \(isDiscovered ? "the master" : "Redis") at \(error)\(hint)")
    }
    switch answer.hello["mode"]?.text {
    case "sentinel": throw SetupError("The sentinels monitor \(address), which is a sentinel.")
    case "cluster":
      throw SetupError(
        "The sentinels monitor \(address), which is a cluster node. Pass the cluster's nodes "
          + "instead of the sentinels.")
    default: break
    }
    guard answer.hello["role"]?.text == "master" else {
      throw SetupError(
        "\(address) is not a master. "
          + (isDiscovered
            ? "A failover may be in progress; try again in a few seconds."
            : "Pass the sentinels' addresses, or the master's."))
    }
    if case .error(let text)? = answer.replies.dropFirst().first {
      throw SetupError("Redis rejects database \(target.database) (\(text)). Check the URL.")
    }
    progress("Connected to the master at \(address).")
    var replicas: [NodeAddress] = []
    answer.replies.first?.forEachInfoLine { name, value in
      if let replica = ConnectedReplica(name: name, value: value) {
        replicas.append(replica.address)
      }
    }
    return replicas
  }
}
