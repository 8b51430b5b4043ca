// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor
import RESP
import Settings

/// Connects to a generated deployment's servers. With a server's manifest it logs in as the
/// administrator, and with the app hosts' manifest as the daemon.
struct DeploymentClient {
  /// Redis does not show which password a client used, so each app host records its generation.
  private static let receiptPrefix = "holdfast:passwords:"
  private static let receiptSeconds = 30 * 86_400
  private static let commandMilliseconds: Int64 = 15_000

  private var manifest: Manifest
  private let remote: ServerProbe
  private let local: ServerProbe

  /// - Parameter authorityFile: Nil without TLS.
  init(manifest: Manifest, authorityFile: String?) throws(SetupError) {
    self.manifest = manifest
    var tls = Settings().redis.tls
    (tls.enabled, tls.caFile) = (authorityFile != nil, authorityFile)
    remote = try ServerAccess.probe(nil, tls, [])
    // This connection stays on the host, and must be able to replace an expired certificate.
    tls.verify = .none
    local = try ServerAccess.probe(nil, tls, [])
  }

  func census(of hosts: [String]) async -> Census {
    var census = Census(manifest: manifest)
    let answers = await Answers(of: census.addresses(on: hosts), answer)
    (census.answers, census.failures) = (answers.values, answers.failures)
    return census
  }

  /// Returns an error reply as a value.
  func ask(_ command: [String], at address: NodeAddress) async throws -> RESPValue {
    try await withLink(to: address) {
      try await $0.ask([command], timeoutMilliseconds: Self.commandMilliseconds)[0]
    }
  }

  @discardableResult
  func require(_ command: [String], at address: NodeAddress) async throws -> RESPValue {
    try await withLink(to: address) {
      try await $0.require(command, timeoutMilliseconds: Self.commandMilliseconds)
    }
  }

  private func withLink(to address: NodeAddress, _ body: (ServerLink) async throws -> RESPValue)
    async throws -> RESPValue
  {
    do {
      return try await body(login(at: address).link)
    } catch let error as ConnectionError {
      throw SetupError("Cannot reach \(address): \(error.failure.reason).")
    }
  }

  /// Whether a server no longer accepts this generation of passwords.
  func isRejected(generation: Int) async -> Bool {
    var earlier = self
    earlier.manifest.passwords = manifest.passwords.mapValues { [$0[generation]] }
    return await earlier.census(of: manifest.hosts).mismatch != nil
  }

  /// Tells the servers which generation this app host uses. Returns whether a master accepted that.
  func record(generation: Int, on masters: [NodeAddress]) async throws -> Bool {
    for master in masters {
      guard
        let host = Self.clients(in: try await require(["CLIENT", "INFO"], at: master)).first?.host
      else { continue }
      let command = [
        "SET", Self.receiptPrefix + host, "\(generation)", "EX", "\(Self.receiptSeconds)",
      ]
      if try await ask(command, at: master) == .simple("OK") { return true }
    }
    return false
  }

  /// The generation of passwords that each app host with a connected daemon has recorded, or 0.
  func appGenerations(in census: Census) async throws -> [String: Int] {
    var generations: [String: Int] = [:]
    for (address, answer) in census.answers where answer.node != nil {
      for client in Self.clients(in: try await require(["CLIENT", "LIST"], at: address))
      where client.isDaemon {
        generations[client.host] = 0
      }
    }
    for host in generations.keys {
      for master in census.masters ?? [] {
        let reply = try await ask(["GET", Self.receiptPrefix + host], at: master)
        if let generation = reply.text.flatMap({ Int($0) }) { generations[host] = generation }
      }
    }
    return generations
  }

  private static func clients(in reply: RESPValue) -> [(host: String, isDaemon: Bool)] {
    (reply.text ?? "").split(whereSeparator: \.isNewline).compactMap { line in
      let fields = line.split(separator: " ")
      let address = fields.first { $0.hasPrefix("addr=") }?.trimmingPrefix("addr=")
      let isDaemon = fields.contains("user=holdfast") && line.contains(" name=holdfast:")
      return address.flatMap { NodeAddress.parse(String($0)) }.map { ($0.host, isDaemon) }
    }
  }

  private func answer(of address: NodeAddress) async throws -> Census.Answer {
    let (link, newest) = try await login(at: address)
    var answer = Census.Answer(passwords: .init(newest: newest))
    guard address.port != Server.sentinel.port else {
      answer.poll = try await link.poll(Blueprint.masterName)
      return answer
    }
    answer.node = try ServerProbe.identity(
      in: await link.ask([["INFO", "server"], ["INFO", "replication"]]))
    answer.hasData = try await link.dataState().hasData
    if manifest.isCluster {
      let text = try await link.ask([["CLUSTER", "NODES"]])[0].text
      answer.table = ClusterNodeTable(text ?? "", from: address, usesTLS: manifest.usesTLS)
    }
    guard manifest.host != nil else { return answer }
    let secrets = try await link.ask([
      ["ACL", "GETUSER", Manifest.Account.admin.user], ["CONFIG", "GET", "masterauth"],
    ])
    let hashes = secrets[0].elements?.drop { $0.text != "passwords" }.dropFirst().first?.elements
    let oldest = max(0, newest + 1 - max(1, hashes?.count ?? 1))
    let used = manifest.passwords[.replica]?.firstIndex { $0 == secrets[1].elements?.last?.text }
    answer.usesUnknownPassword = used == nil
    answer.passwords.stage = PasswordStage(oldest: oldest, used: used ?? oldest)
    return answer
  }

  /// Finds the newest generation that a server accepts.
  private func login(at address: NodeAddress) async throws -> (link: ServerLink, generation: Int) {
    let accounts = manifest.host == nil ? Manifest.Account.ofApps : [.admin, .sentinelAdmin]
    let account = accounts[address.port == Server.sentinel.port ? 1 : 0]
    var probe = address.host == manifest.host ? local : remote
    var generation = manifest.newestGeneration
    while true {
      probe.credentials = Credentials(
        username: account.user, password: manifest.password(account, generation))
      do throws(ConnectionError) {
        let link = try await probe.link(to: address)
        return (link, generation)
      } catch {
        guard case .authentication = error.failure, generation > 0 else { throw error }
        generation -= 1
      }
    }
  }
}
