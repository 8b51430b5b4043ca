// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor
import RESP
import Settings

/// Reaches a generated deployment's servers: as their administrator from a server's subdirectory,
/// and as the daemon from that of the app hosts.
struct DeploymentClient {
  /// Redis does not show which password a client used, so each app host records its generation.
  private static let receiptPrefix = "holdfast:passwords:"
  private static let receiptSeconds = 30 * 86_400

  let manifest: Manifest
  /// Nil without TLS.
  let authorityFile: String?

  func census(of hosts: [String]) async -> Census {
    await withTaskGroup(of: (NodeAddress, Census.Answer?, ProbeFailure?).self) { group in
      var census = Census(manifest: manifest)
      for address in census.addresses(on: hosts) {
        group.addTask {
          do {
            let answer = try await answer(of: address)
            return (address, answer, nil)
          } catch {
            return (address, nil, (error as? ServerProbe.Failure)?.cause ?? .tls("\(error)"))
          }
        }
      }
      for await (address, answer, failure) in group {
        (census.answers[address], census.failures[address]) = (answer, failure)
      }
      return census
    }
  }

  /// Returns an error reply as a value.
  func ask(_ command: [String], at address: NodeAddress) async throws -> RESPValue {
    do {
      let transfer = try await login(at: address).probe.beginTransfer(with: address)
      return try await transfer.ask([command.map { Array($0.utf8) }], timeoutMilliseconds: 15_000)[
        0]
    } catch let failure as ServerProbe.Failure {
      throw SetupError("Cannot reach \(address): \(failure.cause.reason).")
    }
  }

  @discardableResult
  func require(_ command: [String], at address: NodeAddress) async throws -> RESPValue {
    let reply = try await ask(command, at: address)
    guard case .error(let text) = reply else { return reply }
    throw SetupError("\(command.prefix(2).joined(separator: " ")) failed on \(address): \(text)")
  }

  /// Whether a server has dropped this generation.
  func isRejected(generation: Int) async -> Bool {
    var earlier = manifest
    earlier.passwords = manifest.passwords.mapValues { [$0[generation]] }
    let client = DeploymentClient(manifest: earlier, authorityFile: authorityFile)
    return await client.census(of: manifest.hosts).mismatch != nil
  }

  /// Tells the servers which generation this app host uses.
  func record(generation: Int, on masters: [NodeAddress]) async throws {
    for master in masters {
      guard
        let host = Self.clients(in: try await require(["CLIENT", "INFO"], at: master)).first?.host
      else { continue }
      let command = [
        "SET", Self.receiptPrefix + host, "\(generation)", "EX", "\(Self.receiptSeconds)",
      ]
      if try await ask(command, at: master) == .simple("OK") { return }
    }
    throw SetupError("No master could record that this host has the new passwords.")
  }

  /// The generation of each app host whose daemon is connected.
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
    let (probe, newest) = try await login(at: address)
    var answer = Census.Answer(passwords: .init(newest: newest))
    guard address.port != Server.sentinel.port else {
      answer.poll = try await probe.poll(sentinel: address, masterName: Blueprint.masterName)
      return answer
    }
    let sections = ["server", "replication", "persistence", "keyspace"].map { ["INFO", $0] }
    let replies = try await probe.ask(
      sections + (manifest.isCluster ? [["CLUSTER", "NODES"]] : []), at: address)
    answer.node = try ServerProbe.identity(in: Array(replies.prefix(2)))
    answer.hasData =
      replies[2].infoField("loading") != "0" || replies[3].text?.contains("keys=") != false
    if manifest.isCluster {
      answer.table = ClusterNodeTable(
        replies[4].text ?? "", from: address, usesTLS: authorityFile != nil)
    }
    guard manifest.host != nil else { return answer }
    let secrets = try await probe.ask(
      [["ACL", "GETUSER", Manifest.Account.admin.user], ["CONFIG", "GET", "masterauth"]],
      at: address)
    let hashes = secrets[0].elements?.drop { $0.text != "passwords" }.dropFirst().first?.elements
    let oldest = max(0, newest + 1 - max(1, hashes?.count ?? 1))
    let used = manifest.passwords[.replica]?.firstIndex { $0 == secrets[1].elements?.last?.text }
    answer.usesUnknownPassword = used == nil
    answer.passwords.stage = PasswordStage(oldest: oldest, used: used ?? oldest)
    return answer
  }

  /// Finds the newest generation that a server accepts.
  private func login(at address: NodeAddress) async throws -> (probe: ServerProbe, generation: Int)
  {
    let accounts = manifest.host == nil ? Manifest.Account.ofApps : [.admin, .sentinelAdmin]
    let account = accounts[address.port == Server.sentinel.port ? 1 : 0]
    var tls = Settings().redis.tls
    (tls.enabled, tls.caFile) = (authorityFile != nil, authorityFile)
    // This connection stays on the host, and must be able to replace an expired certificate.
    if address.host == manifest.host { tls.verify = .none }
    var generation = manifest.newestGeneration
    while true {
      let login = Credentials(
        username: account.user, password: manifest.password(account, generation))
      let probe = try ServerAccess.probe(login, tls, [])
      do throws(ServerProbe.Failure) {
        _ = try await probe.beginTransfer(with: address)
        return (probe, generation)
      } catch {
        guard case .authentication = error.cause, generation > 0 else { throw error }
        generation -= 1
      }
    }
  }
}
