// SPDX-License-Identifier: Apache-2.0
import Failover

/// A node or sentinel that every host of a generated deployment runs, and its place on Debian.
struct Server: Equatable {
  static let dataRoot = "/var/lib/redis"
  static let sentinel = Server(
    port: SetupRequest.Role.sentinel.port, unit: "redis-sentinel", path: "/etc/redis/sentinel.conf")
  /// The node that the package starts.
  static let packaged = Server(
    port: SetupRequest.Role.redis.port, unit: "redis-server", path: "/etc/redis/redis.conf")

  let port: Int
  let unit: String
  let path: String
  var dataDirectory = dataRoot

  static func node(port: Int, isCluster: Bool) -> Server {
    guard isCluster else { return packaged }
    return Server(
      port: port, unit: "redis-server@\(port)", path: "/etc/redis/redis-\(port).conf",
      dataDirectory: "\(dataRoot)/\(port)")
  }

  var clusterStatePath: String { "\(dataDirectory)/nodes.conf" }

  func address(on host: String) -> NodeAddress { NodeAddress(host: host, port: port) }
}
