// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Probes one cluster node on request, over a persistent connection.
struct ClusterNodeWorker {
  private static let endpointTypeMilliseconds: Int64 = 60_000

  private let address: NodeAddress
  private let usesTLS: Bool
  private let timeoutMilliseconds: Int64
  private let inbox: Inbox
  private var connection: KeptConnection
  private var restart = RestartCheck(runID: nil)
  /// Whether the node's redirects use host names, and when that was determined.
  private var endpointType: (isHostname: Bool, at: Int64)?

  init(
    _ address: NodeAddress, _ configuration: MonitorConfiguration, _ group: any EventLoopGroup,
    _ inbox: Inbox
  ) {
    self.address = address
    self.inbox = inbox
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
        inbox.post(.cluster(.answered(address, try await ask(probe))))
        await connection.reauthenticate()
      } catch {
        connection.failed(error)
        inbox.post(.cluster(.failed(address, error.failure)))
      }
    }
    connection.close()
  }

  private mutating func ask(_ probe: ClusterProbe) async throws(ConnectionError) -> ClusterReply {
    let replies = try await connection.ask(
      ClusterReply.commands(probe), timeoutMilliseconds: timeoutMilliseconds)
    var reply = try ClusterReply(probe, replies: replies, from: address, usesTLS: usesTLS)
    reply.identity = try await restart.complete(
      reply.identity, on: &connection, timeoutMilliseconds: timeoutMilliseconds)
    if let table = reply.topology?.table, try await prefersHostnames(table) {
      reply.topology?.table.preferHostnames()
    }
    return reply
  }

  /// `CLUSTER NODES` lists both the IP address and the host name. Only `CLUSTER SLOTS` shows which
  /// one clients should use, and it needs no permission for `CONFIG`.
  private mutating func prefersHostnames(
    _ table: ClusterNodeTable
  ) async throws(ConnectionError) -> Bool {
    guard table.nodes.contains(where: { $0.hostname != nil }) else { return false }
    let now = SentinelMonitor.nowMilliseconds
    if let endpointType, now - endpointType.at < Self.endpointTypeMilliseconds {
      return endpointType.isHostname
    }
    let reply = try await connection.ask(
      [["CLUSTER", "SLOTS"]], timeoutMilliseconds: timeoutMilliseconds
    ).last
    if case .error(let message)? = reply { throw .classify(message) }
    guard let isHostname = table.usesHostnames(inSlots: reply) else { return false }
    endpointType = (isHostname, now)
    return isHostname
  }
}

extension ClusterReply {
  /// The commands of a probe. The current epoch is read first, so an election that starts during
  /// the probe invalidates a ``ForcedFailover`` that is based on it.
  fileprivate static func commands(_ probe: ClusterProbe) -> [[String]] {
    (probe.withTopology ? [["CLUSTER", "INFO"], ["CLUSTER", "NODES"]] : [])
      + [["CLUSTER", "MYID"]] + NodeIdentity.commands(withMaintenance: probe.withMaintenance)
  }

  /// Parses the replies to `NodeIdentity.handshake` and `commands`.
  fileprivate init(
    _ probe: ClusterProbe, replies: [RESPValue], from address: NodeAddress, usesTLS: Bool
  ) throws(ConnectionError) {
    let idIndex = probe.withTopology ? 3 : 1
    guard replies.count > idIndex + 1 else {
      throw ConnectionError(failure: .malformed("too few replies"))
    }
    let mode = replies[0].infoField("server_mode") ?? replies[0].infoField("redis_mode")
    if mode == "sentinel" || mode == "standalone" {
      throw ConnectionError(
        failure: .unreachable(
          mode == "sentinel"
            ? "this is a sentinel, not a cluster node; use sentinel.addresses"
            : "this server is not a cluster node; set cluster-enabled yes, or use redis.address"))
    }
    for case .error(let message) in replies[...idIndex] { throw .classify(message) }
    guard let nodeID = replies[idIndex].text else {
      throw ConnectionError(failure: .malformed("CLUSTER MYID without an id"))
    }
    self.init(
      nodeID: nodeID, identity: try NodeIdentity(replies: [replies[0], replies[idIndex + 1]]))
    if probe.withMaintenance { maintenance = replies.last.flatMap(Self.maintenance) }
    guard probe.withTopology else { return }
    guard let epoch = replies[1].infoField("cluster_current_epoch").flatMap({ UInt64($0) }),
      let table = ClusterNodeTable(replies[2].text ?? "", from: address, usesTLS: usesTLS),
      table.myself?.id == nodeID
    else { throw ConnectionError(failure: .malformed("invalid CLUSTER INFO or CLUSTER NODES")) }
    topology = Topology(
      table: table, currentEpoch: epoch, isDown: replies[1].infoField("cluster_state") != "ok")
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
