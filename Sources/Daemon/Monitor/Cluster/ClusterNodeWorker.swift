// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Probes one cluster node on request, over a persistent connection.
struct ClusterNodeWorker {
  private static let endpointTypeMilliseconds: Int64 = 60_000

  private let address: NodeAddress
  private let usesTLS: Bool
  private let checksDisk: Bool
  private let timeoutMilliseconds: Int64
  private let inbox: Inbox
  private var connection: KeptConnection
  private var restart = RestartCheck(runID: nil)
  private var strayKeys = StrayKeyCheck()
  /// How the node's redirects name other nodes, and when that was determined.
  private var endpointType: (value: ClusterNodeTable.EndpointType, at: Int64)?
  /// False once the server has rejected `CLUSTER MYID`, which Redis Enterprise lacks.
  private var hasMyID = true
  /// The process that answered last, and its node ID.
  private var lastNode: (runID: String, id: String)?

  init(
    _ address: NodeAddress, _ configuration: MonitorConfiguration, _ group: any EventLoopGroup,
    _ inbox: Inbox
  ) {
    self.address = address
    self.inbox = inbox
    checksDisk = configuration.policy.usesFastFailover
    usesTLS = configuration.redisTLS != nil
    timeoutMilliseconds = configuration.timings.probeTimeoutMilliseconds
    connection = KeptConnection(
      dialer: Dialer(node: address, .monitor, configuration, group), group: group,
      handshake: NodeIdentity.handshake, onLost: { inbox.post(.cluster(.closed(address))) })
  }

  /// Answers each request with one event, until the stream ends.
  mutating func run(_ requests: AsyncStream<ClusterProbe>) async {
    for await probe in requests {
      do throws(ConnectionError) {
        let reply = try await ask(probe)
        inbox.post(.cluster(.answered(address, reply)))
        await connection.reauthenticate()
      } catch {
        connection.failed(error)
        inbox.post(.cluster(.failed(address, error.failure)))
      }
    }
    connection.close()
  }

  /// Asks for the topology once, and closes the connection.
  mutating func survey() async -> ClusterEvent {
    defer { connection.close() }
    do throws(ConnectionError) {
      let reply = try await ask(ClusterProbe(withTopology: true))
      return .answered(address, reply)
    } catch {
      return .failed(address, error.failure)
    }
  }

  private mutating func ask(_ probe: ClusterProbe) async throws(ConnectionError) -> ClusterReply {
    if probe.reconnects {
      connection.close()
      // The address may lead to another node now.
      (endpointType, restart) = (nil, RestartCheck(runID: nil))
    }
    var answer = try await query(probe)
    if answer == nil {
      var extended = probe
      extended.withTopology = true
      answer = try await query(extended)
    }
    guard var reply = answer else { throw ConnectionError(failure: .malformed("no node ID")) }
    // A replica that is promoted again may have inherited another import.
    if !reply.identity.isMaster { strayKeys = StrayKeyCheck() }
    lastNode = (reply.identity.runID, reply.nodeID)
    reply.identity = try await restart.complete(
      reply.identity, on: &connection, timeoutMilliseconds: timeoutMilliseconds)
    if let table = reply.topology?.table {
      let type = try await findEndpointType(table)
      reply.topology?.table.useEndpoints(type, from: address, peer: connection.peerIPAddress)
      if let index = table.nodes.firstIndex(where: { $0.isMyself && $0.isMaster }) {
        let stray = try await strayKeys.update(
          table.nodes[index], runID: reply.identity.runID, maySearch: probe.searchesStrayKeys,
          on: &connection, timeoutMilliseconds: timeoutMilliseconds)
        reply.topology?.table.nodes[index].openSlots.formUnion(stray)
      }
    }
    return reply
  }

  /// Sends one probe. Returns nil if only the topology can tell the node's ID.
  ///
  /// The current epoch is read first, so an election that starts during the probe invalidates a
  /// ``ForcedFailover`` that is based on it.
  private mutating func query(_ probe: ClusterProbe) async throws(ConnectionError) -> ClusterReply?
  {
    var commands: [[String]] =
      probe.withTopology ? [["CLUSTER", "INFO"], ["CLUSTER", "NODES"]] : []
    if hasMyID { commands.append(["CLUSTER", "MYID"]) }
    let clusterCount = commands.count
    commands += NodeIdentity.commands(withMaintenance: probe.withMaintenance)
    if checksDisk { commands.append(NodeIdentity.diskCheck) }
    var replies = try await connection.ask(commands, timeoutMilliseconds: timeoutMilliseconds)
    guard replies.count > commands.count else {
      throw ConnectionError(failure: .malformed("too few replies"))
    }
    try Self.checkMode(replies[0])
    for case .error(let message) in replies.prefix(probe.withTopology ? 3 : 1) {
      throw .classify(message)
    }
    var identity = try NodeIdentity(
      replies: [replies[0], replies[clusterCount + 1]], dialedAt: connection.dialedMilliseconds)
    if checksDisk { identity.readDiskCheck(replies.popLast()) }
    var nodeID = hasMyID ? try readID(replies[clusterCount]) : nil
    var topology: ClusterReply.Topology?
    if probe.withTopology {
      guard let epoch = replies[1].infoField("cluster_current_epoch").flatMap({ UInt64($0) }),
        let table = ClusterNodeTable(replies[2].text ?? "", from: address, usesTLS: usesTLS),
        nodeID == nil || table.myself?.id == nodeID
      else { throw ConnectionError(failure: .malformed("invalid CLUSTER INFO or CLUSTER NODES")) }
      nodeID = table.myself?.id
      topology = .init(
        table: table, currentEpoch: epoch, isDown: replies[1].infoField("cluster_state") != "ok")
    } else if nodeID == nil, lastNode?.runID == identity.runID {
      nodeID = lastNode?.id
    }
    guard let nodeID else { return nil }
    var reply = ClusterReply(nodeID: nodeID, identity: identity)
    reply.topology = topology
    if probe.withMaintenance { reply.maintenance = replies.last.flatMap(Self.maintenance) }
    return reply
  }

  /// Reads the reply to `CLUSTER MYID`. Returns nil if the server lacks or denies the command.
  private mutating func readID(_ reply: RESPValue) throws(ConnectionError) -> String? {
    guard case .error(let message) = reply else { return reply.text }
    guard message.hasPrefix("ERR") || message.hasPrefix("NOPERM") else { throw .classify(message) }
    hasMyID = false
    return nil
  }

  private static func checkMode(_ serverInfo: RESPValue) throws(ConnectionError) {
    let mode = serverInfo.infoField("server_mode") ?? serverInfo.infoField("redis_mode")
    guard mode == "sentinel" || mode == "standalone" else { return }
    throw ConnectionError(
      failure: .unreachable(
        mode == "sentinel"
          ? "this is a sentinel, not a cluster node; use sentinel.addresses"
          : "this server is not a cluster node; set cluster-enabled yes, or use redis.address"))
  }

  /// `CLUSTER NODES` lists both the IP address and the host name. Only `CLUSTER SLOTS` shows what
  /// clients should use, and it needs no permission for `CONFIG`.
  private mutating func findEndpointType(
    _ table: ClusterNodeTable
  ) async throws(ConnectionError) -> ClusterNodeTable.EndpointType? {
    let hasHostnames = table.nodes.contains { $0.hostname != nil }
    // Without host names, the type matters only behind a load balancer.
    guard hasHostnames || table.myself?.address != address else { return nil }
    let now = TopologyMonitor.nowMilliseconds
    if let endpointType, now - endpointType.at < Self.endpointTypeMilliseconds {
      return endpointType.value
    }
    let reply = try await connection.ask(
      [["CLUSTER", "SLOTS"]], timeoutMilliseconds: timeoutMilliseconds
    ).last
    if hasHostnames, case .error(let message)? = reply { throw .classify(message) }
    endpointType = table.endpointType(inSlots: reply).map { ($0, now) }
    return endpointType?.value
  }

  /// Nil if the node cannot tell at the moment, so that the last answer is kept.
  private static func maintenance(_ reply: RESPValue) -> Maintenance? {
    guard case .error(let text) = reply else {
      return reply.clampedInteger == 0 ? Maintenance.none : .marked
    }
    let isTransient = ["MOVED", "ASK", "TRYAGAIN", "CLUSTERDOWN", "MASTERDOWN", "LOADING", "BUSY"]
      .contains { text.hasPrefix($0) }
    return isTransient ? nil : .unreadable(text)
  }
}
