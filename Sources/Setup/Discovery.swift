// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import SentinelMonitor
import Wording

/// Finds the master of a deployment, and checks that this host can connect to it.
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
  private let sentinels: Prober
  private let redis: Prober
  private let anonymous: Prober
  private let progress: (String) -> Void

  init(_ request: SetupRequest, progress: @escaping (String) -> Void) throws(SetupError) {
    target = try Target(request)
    var tls: TLS?
    if target.usesTLS { tls = try request.tls.client() }
    sentinels = try Prober(.sentinel, login: request.sentinel, tls: tls)
    redis = try Prober(.redis, login: request.redis, tls: tls)
    anonymous = try Prober(.redis, login: SetupRequest.Login(), tls: tls)
    self.progress = progress
  }

  /// Completes `target` with its role and master name.
  mutating func run() async throws(SetupError) {
    let first = target.addresses[0]
    if target.role == nil {
      progress("Connecting to \(first)...")
      let mode = try? await anonymous.ask(at: first).hello["mode"]?.text
      target.role = mode.map { $0 == "sentinel" ? .sentinel : .redis } ?? target.likelyRole
    }
    if target.role == .sentinel { return try await check(master: try await findMaster()) }
    guard target.master == nil else {
      throw SetupError("--master needs the sentinels' addresses, but \(first) is a single Redis.")
    }
    try await check(master: first)
    warnings.append(
      "This configuration uses a single Redis without Sentinel, so it cannot fail over. If the "
        + "deployment has sentinels, run this command with their addresses.")
  }

  private mutating func findMaster() async throws(SetupError) -> NodeAddress {
    progress("Querying \(counted(target.addresses.count, "sentinel"))...")
    var answers: [(sentinel: NodeAddress, reports: [Report])] = []
    var failures: [String] = []
    for address in target.addresses {
      do throws(SetupError) {
        answers.append((address, try await masters(at: address)))
        progress("  \(address): ok")
      } catch {
        // A sentinel that is down may come back, but a Redis server never becomes one.
        guard !error.isWrongServer else { throw error }
        progress("  \(address): failed")
        failures.append(error.description)
      }
    }
    guard !answers.isEmpty else {
      throw SetupError("No sentinel could be queried." + failures.map { "\n  \($0)" }.joined())
    }
    warnings += failures.map { "Sentinel \($0)" }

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
    return newest.address
  }

  private func masters(at address: NodeAddress) async throws(SetupError) -> [Report] {
    // An ACL user may be limited to the commands that the daemon needs, which exclude MASTERS.
    let commands =
      [["SENTINEL", "MASTERS"]] + (target.master.map { [["SENTINEL", "MASTER", $0]] } ?? [])
    let (hello, replies) = try await sentinels.ask(commands, at: address)
    guard hello["mode"]?.text == "sentinel" else {
      throw SetupError(
        "\(address): this is a Redis server, not a sentinel. Sentinels usually listen on port "
          + "26379. For a single Redis, use --redis.", isWrongServer: true)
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

  private func check(master address: NodeAddress) async throws(SetupError) {
    let isDiscovered = target.role == .sentinel
    let select = target.database == 0 ? [] : [["SELECT", "\(target.database)"]]
    let answer: (hello: [String: RESPValue], replies: [RESPValue])
    do throws(SetupError) {
      answer = try await redis.ask(select, at: address)
    } catch {
      throw SetupError("Cannot connect to \(isDiscovered ? "the master" : "Redis") at \(error)")
    }
    switch answer.hello["mode"]?.text {
    case "sentinel": throw SetupError("\(address) is a sentinel, not a Redis. Use --sentinels.")
    case "cluster":
      throw SetupError(
        "\(address) is part of a Redis Cluster, which 'holdfast init' cannot set up. "
          + "Set cluster.addresses in the configuration file instead.")
    default: break
    }
    guard answer.hello["role"]?.text == "master" else {
      throw SetupError(
        "\(address) is not a master. "
          + (isDiscovered
            ? "A failover may be in progress; try again in a few seconds."
            : "Pass the sentinels' addresses, or the master's."))
    }
    if case .error(let text)? = answer.replies.first {
      throw SetupError("Redis rejects database \(target.database) (\(text)). Check the URL.")
    }
    progress("Connected to the master at \(address).")
  }
}
