// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover

/// The deployment that the daemon will connect to.
struct Target: Equatable {
  private var seeds: [ConnectionString.Seed]
  /// The ports to try for addresses without one. ``addresses`` uses the first.
  var defaultPorts: [Int]
  /// Nil if only the servers can tell whether they are sentinels.
  var role: SetupRequest.Role?
  var master: String?
  /// Nil unless an address names a database.
  let namedDatabase: Int?
  let usesTLS: Bool
  /// Whether the addresses are known to be nodes of a cluster.
  var isCluster: Bool

  init(_ request: SetupRequest) throws(SetupError) {
    let text = try ConnectionString(request.addresses.joined(separator: ","))
    if let given = request.master, let named = text.master, given != named {
      throw SetupError("The URL names the master '\(named)', but --master is '\(given)'.")
    }
    let master = request.master ?? text.master
    let isCluster = request.isCluster || text.isCluster
    let isSentinel = text.isSentinel || (master != nil && text.seeds.count > 1)
    let role: SetupRequest.Role? = isCluster ? .redis : isSentinel ? .sentinel : request.role
    let isRedisURL = text.hasScheme && text.seeds.count == 1 && master == nil
    let guesses: [SetupRequest.Role] = isRedisURL ? [.redis] : [.sentinel, .redis]
    defaultPorts = role.map { [$0.port] } ?? guesses.map(\.port)
    seeds = text.seeds
    namedDatabase = text.database
    usesTLS = request.tls.isEnabled || text.usesTLS == true
    self.master = master
    self.isCluster = isCluster
    self.role = role
  }

  var kind: DeploymentKind { role == .sentinel ? .sentinel : isCluster ? .cluster : .single }
  var database: Int { namedDatabase ?? 0 }
  var addresses: [NodeAddress] { addresses(defaultPort: defaultPorts[0]) }

  func addresses(defaultPort: Int) -> [NodeAddress] {
    seeds.map { NodeAddress(host: $0.host, port: $0.port ?? defaultPort) }.withoutDuplicates
  }

  /// Whether an address was a single word among full addresses, and so may be no address at all.
  func isStrayWord(_ address: NodeAddress) -> Bool {
    let words = seeds.filter { $0.port == nil && !$0.host.contains { $0 == "." || $0 == ":" } }
    return words.count < seeds.count && words.contains { $0.host == address.host }
  }

  /// Uses an argument as the master's name if it has no port and is one of these names.
  mutating func adoptMaster(_ address: NodeAddress, among names: [String]) -> Bool {
    let seed = ConnectionString.Seed(host: address.host, port: nil)
    guard names.contains(seed.host), seeds.contains(seed), (master ?? seed.host) == seed.host else {
      return false
    }
    master = seed.host
    seeds.removeAll { $0 == seed }
    return true
  }

  /// A server that is down stays in the file, but a stray word must not.
  func checkUnreachable(_ address: NodeAddress) throws(SetupError) {
    guard isStrayWord(address) else { return }
    throw SetupError(
      "'\(address.host)' is neither a server that answers nor the name of a master. Remove it or, "
        + "if it is a server, add its port.")
  }
}
