// SPDX-License-Identifier: Apache-2.0
import Failover
import NIOCore
import RESP
import Resolver

/// Finds the node that `redis.address` currently leads to.
///
/// An open connection outlives a change of DNS or of a proxy's backend, so each regular probe also
/// resolves the name and opens a new connection. The node in use is kept as long as the address
/// still leads to it, and data connections are pinned to its IP address. While the address may
/// mean another master, each result carries an `AddressDoubt`.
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
    /// The name has lost the IP address in use, and has one that was never tried.
    case newAddress(SocketAddress)
    /// The IP address in use is still valid, but a new connection to it failed.
    case inconclusive(ConnectionError)
    case failed(ConnectionError)
  }

  /// How long a failing IP address that the name still has is preferred to the name's other ones.
  private static let graceMilliseconds: Int64 = 3000
  /// Consecutive searches that must miss the node in use before it is given up.
  private static let missesToMove = 4
  private static let seenEndpointsMax = 64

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
  /// When the last search began, if it left no doubt about the master in use.
  private var verifiedAt = Int64.min / 2
  /// Whether the last result carried a doubt, so that writes are paused.
  private var isInDoubt = false
  private var wasInconclusive = false
  /// Another master that answered at the IP address in use. Only a new connection can rule it out.
  private var doubtAtEndpoint: AddressDoubt?
  /// The IP addresses that the name has had. Some names rotate among several for one node.
  private var seenEndpoints: Set<SocketAddress> = []
  /// Closed connections by address. They remember rejected credentials, which limits attempts.
  private var failed: [SocketAddress: KeptConnection] = [:]

  init(address: NodeAddress, configuration: MonitorConfiguration, group: any EventLoopGroup) {
    self.address = address
    self.configuration = configuration
    self.group = group
  }

  private var now: Int64 { TopologyMonitor.nowMilliseconds }

  mutating func probe() async throws(ConnectionError) -> NodeIdentity {
    let identity = try await findNode()
    guard var connection = kept else { return identity }
    defer { kept = connection.isOpen ? connection : nil }
    do throws(ConnectionError) {
      return try await restart.complete(
        identity, on: &connection,
        timeoutMilliseconds: configuration.timings.probeTimeoutMilliseconds)
    } catch {
      connection.failed(error)
      throw error
    }
  }

  private mutating func findNode() async throws(ConnectionError) -> NodeIdentity {
    let known = try await askKept()
    let startedAt = now
    if var known, startedAt - verifiedAt < AddressDoubt.checkMilliseconds {
      known.isAddressUnchecked = wasInconclusive
      return known
    }
    verifiedAt = .min / 2
    let identity = try await checkAddress(known: known)
    (isInDoubt, wasInconclusive) = (identity.doubt != nil, identity.isAddressUnchecked)
    if identity.isMaster, !isInDoubt { verifiedAt = startedAt }
    return identity
  }

  /// Finds out where the address leads. A new doubt is returned before it is investigated, so that
  /// writes pause meanwhile.
  ///
  /// - Parameter known: The answer of the master in use on its open connection.
  private mutating func checkAddress(
    known: NodeIdentity?
  ) async throws(ConnectionError) -> NodeIdentity {
    var misses = 0
    var doubt: AddressDoubt?
    while true {
      switch await search(isCurrentAlive: known != nil) {
      case .current(let node): return adopt(node).with(doubt)
      case .newAddress(let endpoint):
        if let known { return known.with(.newAddress(nodeAddress(endpoint))) }
      case .inconclusive(let error):
        guard var known else { throw error }
        known.isAddressUnchecked = true
        configuration.names.pin(address.host, to: current?.endpoint)
        return known.with(doubt ?? doubtAtEndpoint)
      case .failed(let error):
        configuration.names.pin(address.host, to: nil)
        throw error
      case .other(let node):
        misses += 1
        let isMaster = node.identity.isMaster
        let isHeldBack = known != nil && returnDelay.holdsBack(node.identity.runID, at: now)
        if isMaster {
          let rival = nodeAddress(node.endpoint)
          doubt = isHeldBack ? .previousMaster(rival) : .otherMaster(rival)
          if node.endpoint == current?.endpoint { doubtAtEndpoint = doubt }
        }
        if let known, isHeldBack || isMaster && !isInDoubt {
          Self.discard(node)
          return known.with(doubt)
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

  mutating func reauthenticate() async { await kept?.reauthenticate() }

  mutating func close() {
    kept?.close()
    kept = nil
  }

  /// Returns the answer on the open connection if it comes from the master in use. A node that
  /// stays silent or busy returns nil, so that it cannot hide a move.
  private mutating func askKept() async throws(ConnectionError) -> NodeIdentity? {
    guard var connection = kept, !connection.isOverdue else { return nil }
    defer { kept = connection.isOpen ? connection : nil }
    isStillMaster = nil
    var identity: NodeIdentity
    do throws(ConnectionError) {
      identity = try await ask(&connection).identity
    } catch {
      guard case .busy = error.failure else { throw error }
      return nil
    }
    if identity.runID == current?.runID { (isStillMaster, answeredAt) = (identity.isMaster, now) }
    guard isStillMaster == true else {
      connection.close()
      return nil
    }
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
    let unseen = endpoints.first { !seenEndpoints.contains($0) }
    if seenEndpoints.count > Self.seenEndpointsMax, unseen != nil { seenEndpoints = [] }
    seenEndpoints.formUnion(endpoints)
    if isCurrentAlive, let unseen, !endpoints.contains(where: { $0 == current?.endpoint }) {
      return .newAddress(unseen)
    }
    failed = failed.filter { endpoints.contains($0.key) }
    var other: Node?
    // Long handshake timeouts would only delay the use of a node that does answer.
    defer {
      if isCurrentAlive || other != nil { for key in failed.keys { failed[key]?.endBackoff() } }
    }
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
    if let other {
      // The cached address of a deleted name may have been given to someone else's server.
      guard let error = configuration.names.trouble(with: address.host), error.isNameUnknown else {
        return .other(other)
      }
      Self.discard(other)
      return .failed(
        ConnectionError(
          failure: .unreachable("another process answers at its last known address; \(error)")))
    }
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
      ?? KeptConnection(dialer: dialer, group: group, handshake: NodeIdentity.handshake)
    do throws(ConnectionError) {
      let (identity, uptime) = try await ask(&connection)
      return Node(
        endpoint: endpoint, identity: identity, uptimeSeconds: uptime, connection: connection)
    } catch {
      connection.close()
      failed[endpoint] = connection
      throw error
    }
  }

  private func ask(
    _ connection: inout KeptConnection
  ) async throws(ConnectionError) -> (identity: NodeIdentity, uptimeSeconds: Int64) {
    do throws(ConnectionError) {
      let replies = try await connection.ask(
        NodeIdentity.commands(withMaintenance: configuration.policy.usesFastFailover),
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
    doubtAtEndpoint = nil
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

extension NodeIdentity {
  fileprivate func with(_ doubt: AddressDoubt?) -> NodeIdentity {
    var identity = self
    identity.doubt = doubt
    return identity
  }
}
