// SPDX-License-Identifier: Apache-2.0
import Failover
import NIOCore
import RESP
import Resolver

/// Finds the node that `redis.address` currently leads to.
///
/// An open connection outlives a change of DNS or of a proxy's backend, so each regular probe also
/// resolves the name and opens a new connection. The node in use is kept as long as the address
/// still leads to it, and data connections are pinned to its IP address.
struct AddressFollower {
  private struct Node {
    let endpoint: SocketAddress
    let identity: NodeIdentity
    let uptimeSeconds: Int64
    let connection: KeptConnection
  }

  private enum Finding {
    /// The master in use, or any master if none is in use yet.
    case current(Node)
    /// Only other nodes answer. This is a master if any of them is.
    case other(Node)
    /// The IP address in use is still valid, but a new connection to it failed.
    case inconclusive(ConnectionError)
    case failed(ConnectionError)
  }

  /// Limits new connections while failing data connections trigger many probes.
  private static let verifyMilliseconds: Int64 = 250
  /// How long a failing IP address that the name still has is preferred to the name's other ones.
  private static let graceMilliseconds: Int64 = 3000
  /// Consecutive searches that must miss the node in use before it is given up.
  private static let missesToMove = 4

  private let address: NodeAddress
  private let configuration: MonitorConfiguration
  private let group: any EventLoopGroup
  private var current: (endpoint: SocketAddress, runID: String, move: AddressMove?)?
  private var returnDelay = ReturnDelay()
  private var restart = RestartCheck(runID: nil)
  /// An open connection to the master in use. It still works if new connections are rejected.
  private var kept: KeptConnection?
  /// Whether the node in use last answered as a master; nil if it has stopped answering.
  private var isStillMaster: Bool?
  private var answeredAt = Int64.min / 2
  private var verifiedAt = Int64.min / 2
  /// Closed connections by address. They remember rejected credentials, which limits attempts.
  private var failed: [SocketAddress: KeptConnection] = [:]

  init(address: NodeAddress, configuration: MonitorConfiguration, group: any EventLoopGroup) {
    self.address = address
    self.configuration = configuration
    self.group = group
  }

  private var now: Int64 { SentinelMonitor.nowMilliseconds }

  mutating func probe() async throws(ConnectionError) -> NodeIdentity {
    let identity = try await findNode()
    guard var connection = kept else { return identity }
    kept = nil
    do throws(ConnectionError) {
      let completed = try await restart.complete(
        identity, on: &connection,
        timeoutMilliseconds: configuration.timings.probeTimeoutMilliseconds)
      kept = connection
      return completed
    } catch {
      connection.failed(error)
      throw error
    }
  }

  private mutating func findNode() async throws(ConnectionError) -> NodeIdentity {
    let known = try await askKept()
    if let known, now - verifiedAt < Self.verifyMilliseconds { return known }
    verifiedAt = now
    var misses = 0
    while true {
      switch await search(isCurrentAlive: known != nil) {
      case .current(let node): return adopt(node)
      case .inconclusive(let error):
        guard let known else { throw error }
        return known
      case .failed(let error):
        close()
        configuration.names.pin(address.host, to: nil)
        throw error
      case .other(let node):
        misses += 1
        let isMaster = node.identity.isMaster
        if let known, returnDelay.holdsBack(node.identity.runID, at: now) {
          Self.discard(node)
          return known
        }
        if isMaster, misses >= Self.missesToMove { return adopt(node) }
        Self.discard(node)
        guard !isMaster, known == nil || misses >= Self.missesToMove else { continue }
        close()
        configuration.names.pin(address.host, to: node.endpoint)
        return node.identity
      }
    }
  }

  mutating func close() {
    kept?.close()
    kept = nil
  }

  /// Returns the answer on the open connection if it comes from the master in use.
  private mutating func askKept() async throws(ConnectionError) -> NodeIdentity? {
    guard var connection = kept else { return nil }
    kept = nil
    isStillMaster = nil
    var identity = try await ask(&connection).identity
    if identity.runID == current?.runID { (isStillMaster, answeredAt) = (identity.isMaster, now) }
    guard isStillMaster == true else {
      connection.close()
      return nil
    }
    kept = connection
    identity.move = current?.move
    return identity
  }

  /// Resolves the name and tries its addresses on new connections, the one in use first.
  private mutating func search(isCurrentAlive: Bool) async -> Finding {
    let endpoints: [SocketAddress]
    do {
      endpoints = try await resolve()
    } catch {
      return .inconclusive(ConnectionError(failure: .unreachable("\(error)")))
    }
    failed = failed.filter { endpoints.contains($0.key) }
    var other: Node?
    var failure: ConnectionError?
    for endpoint in endpoints {
      do throws(ConnectionError) {
        let node = try await connect(to: endpoint)
        if node.identity.isMaster, current == nil || current?.runID == node.identity.runID {
          Self.discard(other)
          return .current(node)
        }
        if other == nil || other?.identity.isMaster == false && node.identity.isMaster {
          Self.discard(other)
          other = node
        } else {
          Self.discard(node)
        }
      } catch {
        if endpoint == current?.endpoint {
          if isCurrentAlive || mayRecover(from: error) { return .inconclusive(error) }
          isStillMaster = nil
        }
        failure = failure ?? error
      }
    }
    if let other { return .other(other) }
    // The tracker would keep using a busy node, but this one is not the node in use.
    if case .busy(let text)? = failure?.failure, current != nil {
      return .failed(
        ConnectionError(failure: .unreachable("the new node behind this address is busy: \(text)")))
    }
    return .failed(
      failure ?? ConnectionError(failure: .unreachable("the name resolves to no address")))
  }

  private func mayRecover(from error: ConnectionError) -> Bool {
    switch error.failure {
    case .busy, .authentication: true
    case .refused, .unreachable, .tls, .timedOut, .malformed:
      now - answeredAt < Self.graceMilliseconds
    }
  }

  /// Sorted, so that all hosts choose the same node whatever order DNS gives them.
  private func resolve() async throws -> [SocketAddress] {
    if let literal = try? SocketAddress(ipAddress: address.host, port: address.port) {
      return [literal]
    }
    let found = try await configuration.names.allAddresses(
      of: address.host, port: address.port, on: group.next(),
      limitMilliseconds: configuration.timings.connectTimeoutMilliseconds
    ).get()
    let sorted = Set(found).sorted { $0.description < $1.description }
    let inUse = current?.endpoint
    return sorted.filter { $0 == inUse } + sorted.filter { $0 != inUse }
  }

  private mutating func connect(to endpoint: SocketAddress) async throws(ConnectionError) -> Node {
    var dialer = Dialer(node: address, .monitor, configuration, group)
    dialer.endpoint = endpoint
    var connection =
      failed.removeValue(forKey: endpoint)
      ?? KeptConnection(dialer: dialer, handshake: NodeIdentity.handshake)
    do throws(ConnectionError) {
      let (identity, uptime) = try await ask(&connection)
      return Node(
        endpoint: endpoint, identity: identity, uptimeSeconds: uptime, connection: connection)
    } catch {
      failed[endpoint] = connection
      throw error
    }
  }

  /// Closes the connection if it throws.
  private func ask(
    _ connection: inout KeptConnection
  ) async throws(ConnectionError) -> (identity: NodeIdentity, uptimeSeconds: Int64) {
    do throws(ConnectionError) {
      let replies = try await connection.ask(
        NodeIdentity.commands(withMaintenance: configuration.haste != .never),
        timeoutMilliseconds: configuration.timings.probeTimeoutMilliseconds)
      let uptime = replies.first?.infoField("uptime_in_seconds").flatMap { Int64($0) }
      return (try NodeIdentity(replies: replies), uptime ?? 0)
    } catch {
      connection.failed(error)
      throw error
    }
  }

  private mutating func adopt(_ node: Node) -> NodeIdentity {
    var identity = node.identity
    identity.move = current?.move
    returnDelay.foundCurrent()
    if let current, current.runID != identity.runID {
      returnDelay.moved(from: current.runID, at: now)
      // A restarted process has the same address and is younger than the old one's last answer.
      let isMove =
        current.endpoint != node.endpoint || isStillMaster != nil
        || node.uptimeSeconds > (now - answeredAt) / 1000 + 1
      let move = AddressMove(
        from: nodeAddress(current.endpoint), to: nodeAddress(node.endpoint),
        isOldNodeMaster: isStillMaster == true)
      identity.move = isMove ? move : nil
    }
    close()
    kept = node.connection
    current = (node.endpoint, identity.runID, identity.move)
    isStillMaster = true
    answeredAt = now
    configuration.names.pin(address.host, to: node.endpoint)
    return identity
  }

  private func nodeAddress(_ endpoint: SocketAddress) -> NodeAddress {
    NodeAddress(host: endpoint.ipAddress ?? address.host, port: address.port)
  }

  private static func discard(_ node: Node?) {
    var connection = node?.connection
    connection?.close()
  }
}
