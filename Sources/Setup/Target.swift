// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import Settings

/// The deployment that the daemon will connect to.
struct Target: Equatable {
  var addresses: [NodeAddress]
  /// Nil if a single address could be either a sentinel or a Redis.
  var role: SetupRequest.Role?
  var master: String?
  var database = 0
  var usesTLS = false
  /// The role to assume if the server does not reveal its own without a password.
  var likelyRole = SetupRequest.Role.sentinel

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
        "The address is not valid. Use host:port for each sentinel, "
          + "redis+sentinel://host:port,host:port/master, or redis://host:port for a single Redis.")
    }
    var seen: Set<NodeAddress> = []
    addresses =
      settings.redis.address.map { [$0] }
      ?? settings.sentinel.addresses.filter { seen.insert($0).inserted }
    let isSentinelForm = addresses.count > 1 || text.lowercased().contains("+sentinel://")
    role = isSentinelForm ? .sentinel : request.role
    database = settings.gateway.proxy.database
    usesTLS = request.tls.isEnabled || settings.redis.tls.enabled || settings.sentinel.tls.enabled

    let named = settings.sentinel.master
    if let given = request.master, !named.isEmpty, given != named {
      throw SetupError("The URL names the master '\(named)', but --master is '\(given)'.")
    }
    master = request.master ?? (named.isEmpty ? nil : named)

    let hasOnlyRedisLogin =
      request.redis.passwordFile != nil && request.sentinel.passwordFile == nil
    let port = addresses[0].port
    let looksLikeRedis = port == 6379 || isSingleURL || hasOnlyRedisLogin
    if master == nil, port != 26379, looksLikeRedis { likelyRole = .redis }
  }
}
