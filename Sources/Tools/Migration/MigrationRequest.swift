// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import RESP
import Monitor
import Sessions
import Settings
import Setup

/// The options of `holdfast cluster migrate`.
package struct MigrationRequest: Sendable {
  /// Nodes of the cluster, as the operator wrote them.
  package var addresses: [String]
  /// The configuration that names the source; nil for the default file.
  package var configurationFile: String?
  package var environment: [String: String] = [:]
  /// The login for the cluster. Without a password file, the configured one is used.
  package var username: String?
  package var passwordFile: String?
  /// Settings that are different for the cluster, such as `redis.tls.caFile`.
  package var overrides: [(key: String, value: String)] = []
  package var isDryRun = false

  package init(addresses: [String]) { self.addresses = addresses }
}

/// How to reach the source and the cluster.
struct Endpoints {
  enum Master {
    case fixed(NodeAddress)
    case monitored(name: String, sentinels: [NodeAddress], ServerProbe)
  }

  let master: Master
  let source: ServerProbe
  let keyNames: ClusterKeyNames
  let seeds: [NodeAddress]
  let cluster: ServerProbe
  let clusterUsesTLS: Bool

  init(_ request: MigrationRequest) throws {
    let list = request.addresses.joined(separator: ",")
    // The error does not quote the list, because a URL may contain a password.
    guard !list.contains("@"), let parsed = Draft.settings(key: "cluster.addresses", value: list),
      parsed.cluster.isEnabled
    else { throw MigrationError("Give each node of the cluster as host:port.", kind: .usage) }
    seeds = parsed.cluster.addresses

    let settings = try Self.load(request)
    guard !settings.cluster.isEnabled else {
      throw MigrationError(
        "The configuration already names a cluster. Pass one that names the source with --config.")
    }
    let sessions = settings.gateway.proxy.sessions
    keyNames = ClusterKeyNames(prefix: sessions.prefix, database: Int(sessions.database))
    let (redis, sentinel) = (settings.redis, settings.sentinel)
    let login = try ServerAccess.login(redis.username, redis.passwordFile, "redis.passwordFile")
    source = try ServerAccess.probe(login, redis.tls, redis.addressMap)
    if let address = redis.address {
      master = .fixed(address)
    } else {
      let login = try ServerAccess.login(
        sentinel.username, sentinel.passwordFile, "sentinel.passwordFile")
      let probe = try ServerAccess.probe(login, sentinel.tls, redis.addressMap)
      master = .monitored(name: sentinel.master, sentinels: sentinel.addresses, probe)
    }

    var target = redis
    for (key, value) in request.overrides { try Self.override(key, with: value, in: &target) }
    let clusterLogin =
      try ServerAccess.login(request.username, request.passwordFile, "--cluster-password-file")
    cluster = try ServerAccess.probe(clusterLogin ?? login, target.tls, target.addressMap)
    clusterUsesTLS = target.tls.enabled
  }

  /// The result is not validated as a whole, because the source's other settings need not suit it.
  private static func override(
    _ key: String, with value: String, in redis: inout Settings.Redis
  ) throws {
    switch (key, Draft.settings(key: key, value: value)?.redis) {
    case ("redis.addressMap", let given?): redis.addressMap = given.addressMap
    case ("redis.tls.enabled", let given?): redis.tls.enabled = given.tls.enabled
    case ("redis.tls.caFile", let given?): redis.tls.caFile = given.tls.caFile
    case ("redis.tls.certificateFile", let given?):
      redis.tls.certificateFile = given.tls.certificateFile
    case ("redis.tls.keyFile", let given?): redis.tls.keyFile = given.tls.keyFile
    case ("redis.tls.serverName", let given?): redis.tls.serverName = given.tls.serverName
    case ("redis.tls.verify", let given?): redis.tls.verify = given.tls.verify
    default:
      throw MigrationError(
        "--cluster-set expects KEY=VALUE, with a valid value for redis.addressMap or a "
          + "redis.tls.* setting.", kind: .usage)
    }
  }

  private static func load(_ request: MigrationRequest) throws -> Settings {
    var environment = request.environment
    // The packaged units, which read these files, pass their credentials to the daemon from here.
    if (request.configurationFile ?? Settings.defaultFile).hasPrefix("/etc/holdfast/") {
      environment.merge(["CREDENTIALS_DIRECTORY": "/etc/credstore"]) { given, _ in given }
    }
    do throws(SettingsError) {
      return try Settings.load(file: request.configurationFile, environment: environment, flags: [])
    } catch {
      throw MigrationError(
        "\(error.description)\nThe source comes from the daemon's configuration file, which "
          + "--config can name.", kind: .configuration)
    }
  }
}
