// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Wording

/// The `redis-cli` commands that give the servers the recommended settings and missing permissions.
struct ServerPreparation {
  private(set) var commands: [String] = []
  /// The deployment after these commands.
  private(set) var result: DeploymentFacts
  private let client: [String]
  private let map: AddressMap

  /// - Parameter tls: Nil without TLS.
  init(_ facts: DeploymentFacts, setsTimeout: Bool, tls: SetupRequest.TLSOptions?, map: AddressMap)
  {
    self.map = map
    result = facts
    let files = [
      ("--cacert", tls?.caFile), ("--cert", tls?.certificateFile), ("--key", tls?.keyFile),
      ("--sni", tls?.serverName),
    ]
    client =
      ["redis-cli"] + (tls == nil ? [] : ["--tls"])
      + files.flatMap { option, value in value.map { [option, $0] } ?? [] }
    let fixesDefaultUser: Bool = facts.nodes.contains { $0.transactionReplay == .skipped }
    if fixesDefaultUser {
      commands.append("# First make sure that nothing logs in to the nodes as the default user.")
    }
    result.sentinels = facts.sentinels.map {
      prepare($0, setsTimeout: setsTimeout, masterName: facts.masterName)
    }
    result.nodes = facts.nodes.map {
      prepare($0, setsTimeout: setsTimeout && facts.cluster != nil, masterName: nil)
    }
    let deniedPermissions = (facts.sentinels + facts.nodes).flatMap(\.deniedPermissions)
    if fixesDefaultUser || !deniedPermissions.rules.isEmpty {
      commands.append("# On servers with an aclfile, also run ACL SAVE.")
    }
    if deniedPermissions.mayHideOthers {
      commands.append(
        "# Then run holdfast doctor: Redis checks keys only once a command is allowed.")
    }
  }

  /// - Parameter masterName: Nil for a node.
  private mutating func prepare(
    _ server: DeploymentFacts.Server, setsTimeout: Bool, masterName: String?
  ) -> DeploymentFacts.Server {
    var prepared = server
    var changes: [[String]] = []
    let name = ServerTimeout.name(isCluster: masterName == nil)
    let recommended = "\(ServerTimeout.recommendedMilliseconds)"
    if setsTimeout, server.settings[name] != recommended {
      changes.append(ServerTimeout.command(masterName: masterName))
      prepared.settings[name] = recommended
    }
    let rules = server.deniedPermissions.rules
    if !rules.isEmpty {
      changes.append(["ACL", "SETUSER", server.info["acl-user"] ?? "default"] + rules)
      prepared.deniedPermissions.removeAll { $0.cause != .absent }
    }
    if result.failover.usesFastFailover,
      result.exposedNodes.contains(where: { $0.address == server.address })
    {
      changes += ResyncDelay.changes(to: server.settings).map {
        ["CONFIG", "SET", $0.name, $0.value]
      }
    }
    if server.transactionReplay == .skipped { changes.append(TransactionReplay.fix) }
    // `SENTINEL SET` saves the configuration itself.
    if masterName == nil ? !changes.isEmpty : !rules.isEmpty {
      changes.append(masterName == nil ? ["CONFIG", "REWRITE"] : ["SENTINEL", "FLUSHCONFIG"])
    }
    let address = map.reachable(NodeAddress(host: server.host, port: server.port))
    let prefix = client + ["-h", address.host, "-p", "\(address.port)"]
    commands += changes.map { (prefix + $0).map(shellQuoted).joined(separator: " ") }
    return prepared
  }
}
