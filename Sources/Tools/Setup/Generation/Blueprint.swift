// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Glibc
import RESP

/// A new deployment on three hosts: its addresses and first roles.
package struct Blueprint {
  struct Node {
    let id = randomToken()
    let address: NodeAddress
    let shard: Int
    let isMaster: Bool
  }

  package static let defaultMaxMemory = "2gb"
  static let masterName = "mymaster"

  package let hosts: [String]
  let isCluster: Bool
  let maxMemory: String
  /// Every host has a node of each shard, and at most one master.
  let nodes: [Node]

  static func checked(hosts given: [String]) throws(SetupError) -> [String] {
    let words = given.flatMap { $0.split { $0 == "," || $0.isWhitespace } }
    let hosts = words.compactMap { Self.canonicalIP(String($0)) }
    guard hosts.count == words.count else {
      throw SetupError(
        "Pass each host's own IP address, without a port. Host names are not accepted, because "
          + "failovers would then depend on DNS.")
    }
    guard hosts.count == 3, Set(hosts).count == 3 else {
      throw SetupError("Pass the addresses of three different hosts.")
    }
    guard Set(hosts.map { NodeAddress.isLoopback(host: $0) }).count == 1 else {
      throw SetupError(
        "Other hosts cannot reach a loopback address. Pass that host's network address.")
    }
    return hosts
  }

  package static func checked(maxMemory: String) throws(SetupError) -> String {
    let size = maxMemory.lowercased()
    guard size.hasSuffix("mb") || size.hasSuffix("gb"), let count = UInt32(size.dropLast(2)),
      count > 0
    else { throw SetupError("--maxmemory must be a whole number of mb or gb, such as 512mb.") }
    return "\(count)\(size.suffix(2))"
  }

  package init(hosts given: [String], isCluster: Bool, maxMemory: String) throws(SetupError) {
    let hosts = try Self.checked(hosts: given)
    self.hosts = hosts
    self.isCluster = isCluster
    self.maxMemory = try Self.checked(maxMemory: maxMemory)
    nodes = (0..<(isCluster ? hosts.count : 1)).flatMap { shard in
      hosts.map { host in
        let address = NodeAddress(host: host, port: SetupRequest.Role.redis.port + shard)
        return Node(address: address, shard: shard, isMaster: host == hosts[shard])
      }
    }
  }

  func nodeFile(_ node: Node) -> String {
    let clusterUsers: String = Templates.usersAndTLS.replacing(
      Doctor.subscriptionRule(in: .sentinel), with: Doctor.subscriptionRule(in: .cluster))
    let sections =
      isCluster ? [Templates.clusterNode, Templates.memoryTuning, clusterUsers] : [Templates.node]
    var file = ServerFile(template: sections.joined(separator: "\n\n"))
    file.set("port", "\(node.address.port)")
    file.set("bind", Self.bound(node.address.host))
    file.set("dir", server(of: node).dataDirectory)
    file.set("maxmemory", maxMemory)
    file.set("replica-announce-ip", node.address.host)
    // With Sentinel, a switchover saves the old master's new role.
    file.enable(user: "holdfast", adding: [isCluster ? Templates.clusterRules : "+config|rewrite"])
    file.enable(user: "replica", adding: isCluster ? [Templates.slotMigrationRules] : [])
    file.set("masteruser", "replica")
    file.enable(user: "admin")
    file.enable(user: "default")
    if isCluster {
      file.set("cluster-announce-ip", node.address.host)
    } else {
      file.enable(user: "sentinel")
      if !node.isMaster { file.set("replicaof", "\(hosts[0]) \(node.address.port)") }
    }
    return file.text
  }

  func sentinelFile(on host: String) -> String {
    let name = Self.masterName
    var file = ServerFile(template: Templates.sentinel)
    file.set("bind", Self.bound(host))
    file.set("sentinel monitor", "\(name) \(hosts[0]) \(SetupRequest.Role.redis.port) 2")
    file.set("sentinel announce-ip", host)
    file.set("sentinel auth-user", "\(name) sentinel")
    file.enable(user: "holdfast")
    file.set("sentinel sentinel-user", "default")
    return file.text
  }

  /// A node's first `nodes.conf`. Unlike `redis-cli --cluster create`, it guarantees the placement,
  /// and lets the cluster form whichever host starts first.
  func clusterState(of own: Node) -> String {
    let masters = nodes.filter(\.isMaster)
    func firstSlot(_ shard: Int) -> Int { shard * HashSlot.count / masters.count }
    let lines = (masters + nodes.filter { !$0.isMaster }).map { node -> String in
      let (port, shard) = (node.address.port, node.shard)
      let myself = node.id == own.id ? "myself," : ""
      let role = node.isMaster ? "master -" : "slave \(masters[shard].id)"
      let slots = node.isMaster ? " \(firstSlot(shard))-\(firstSlot(shard + 1) - 1)" : ""
      return "\(node.id) \(node.address.host):\(port)@\(port + 10_000) \(myself)\(role) 0 0 "
        + "\(shard + 1) connected\(slots)\n"
    }
    return lines.joined() + "vars currentEpoch \(masters.count) lastVoteEpoch 0\n"
  }

  func server(of node: Node) -> Server { .node(port: node.address.port, isCluster: isCluster) }

  /// Other interfaces stay closed, because a cluster's bus has no password.
  private static func bound(_ host: String) -> String {
    host.hasPrefix("127.") ? host : "\(host) 127.0.0.1"
  }

  static func canonicalIP(_ text: String) -> String? {
    let family = text.contains(":") ? AF_INET6 : AF_INET
    var bytes = [UInt8](repeating: 0, count: 16)
    var buffer = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
    guard inet_pton(family, text, &bytes) == 1, bytes.contains(where: { $0 != 0 }),
      inet_ntop(family, bytes, &buffer, socklen_t(INET6_ADDRSTRLEN)) != nil
    else { return nil }
    return String(decoding: buffer.prefix { $0 != 0 }.map { UInt8($0) }, as: UTF8.self)
  }
}
