// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Gateway
import Proxy
import Settings

/// The deployment that the daemon will connect to.
struct Target: Equatable {
  var addresses: [NodeAddress]
  /// Nil if only the servers can tell whether they are sentinels.
  var role: SetupRequest.Role?
  var master: String?
  var database = 0
  var usesTLS = false
  /// Whether the addresses turned out to be nodes of a cluster.
  var isCluster = false

  /// Parses the addresses as the daemon would. Errors never quote them: they may hold a password.
  init(_ request: SetupRequest) throws(SetupError) {
    let text = request.addresses.joined(separator: ",")
    guard !text.contains(where: { "@?#".contains($0) }) else {
      throw SetupError(
        "The address must not contain a user name, a password or options. Put the password in a "
          + "file and pass --redis-password-file or --sentinel-password-file.")
    }
    let isSingleURL = text.contains("://") && !text.contains(",")
    let isRedisForm = request.role == .redis || (request.role == nil && isSingleURL)
    guard
      let settings = Draft.settings(
        key: isRedisForm ? "redis.address" : "sentinel.addresses", value: text),
      settings.redis.address != nil || !settings.sentinel.addresses.isEmpty
    else {
      throw SetupError(
        "The address is not valid. Use host:port for each sentinel or cluster node, "
          + "redis+sentinel://host:port,host:port/master, or redis://host:port for a single Redis.")
    }
    var seen: Set<NodeAddress> = []
    addresses =
      settings.redis.address.map { [$0] }
      ?? settings.sentinel.addresses.filter { seen.insert($0).inserted }
    database = settings.gateway.proxy.database
    usesTLS = request.tls.isEnabled || settings.redis.tls.enabled || settings.sentinel.tls.enabled

    let named = settings.sentinel.master
    if let given = request.master, !named.isEmpty, given != named {
      throw SetupError("The URL names the master '\(named)', but --master is '\(given)'.")
    }
    master = request.master ?? (named.isEmpty ? nil : named)
    let isSentinelURL = text.lowercased().contains("+sentinel://")
    role = isSentinelURL || (master != nil && addresses.count > 1) ? .sentinel : request.role
  }

  var kind: DeploymentKind { role == .sentinel ? .sentinel : isCluster ? .cluster : .single }
}
