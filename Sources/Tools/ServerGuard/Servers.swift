// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor
import NIOCore
import RESP

/// Queries the nodes or the sentinels of a deployment.
struct Servers: Sendable {
  private static let timeoutMilliseconds: Int64 = 1000
  /// How often a handover checks its progress.
  static let pollInterval = Duration.milliseconds(10)

  private(set) var probe: ServerProbe
  /// Connects without a login.
  private(set) var beacons: ServerProbe?

  init(_ probe: ServerProbe, beacons: ServerProbe? = nil) {
    (self.probe, self.beacons) = (probe, beacons)
    self.beacons?.timeoutMilliseconds = Self.timeoutMilliseconds
    self.probe.timeoutMilliseconds = Self.timeoutMilliseconds
  }

  /// Returns a copy that reaches a named node without DNS; nil if it is at none of the endpoints.
  ///
  /// - Parameter isNode: Whether the copy reaches the right node.
  func bypassingDNS(
    for address: NodeAddress, through endpoints: [SocketAddress],
    isNode: (Servers) async throws -> Bool
  ) async -> Servers? {
    guard (try? SocketAddress(ipAddress: address.host, port: 0)) == nil else { return nil }
    var copy = self
    for endpoint in endpoints {
      copy.probe.endpoints[address] = endpoint
      if (try? await isNode(copy)) == true { return copy }
    }
    return nil
  }

  func connect(to address: NodeAddress) async throws -> ServerLink {
    do throws(ConnectionError) {
      return try await probe.link(to: address)
    } catch {
      throw GuardError("cannot connect to \(address): \(error.failure.reason)")
    }
  }

  func reports(of addresses: [NodeAddress]) async -> Answers<NodeReport> {
    await Answers(of: addresses) { try await probe.link(to: $0).report() }
  }

  /// Queries the seeds, and then the other servers that their answers mention.
  func discover<Value>(
    from seeds: [NodeAddress], peers: (Value) -> [NodeAddress],
    _ query: @escaping @Sendable (NodeAddress) async throws -> Value
  ) async -> Answers<Value> {
    let first = await Answers(of: seeds, query)
    var all = await Answers(
      of: Array(Set(first.values.values.flatMap(peers)).subtracting(seeds)), query)
    all.values.merge(first.values) { $1 }
    all.failures.merge(first.failures) { $1 }
    return all
  }
}

extension ServerLink {
  func report() async throws -> NodeReport {
    let replies = try await ask([["INFO", "server"], ["INFO", "replication"]])
    let identity = try ServerProbe.identity(in: replies)
    func number(_ name: StaticString) -> Int32? {
      replies[1].infoField(name).flatMap { Int32($0) }
    }
    // A link that was never up shows -1 or, before Redis 6.2.2, the seconds since 1970.
    let down = number("master_link_down_since_seconds") ?? 0
    let wasNeverLinked = down < 0 || down > 1_000_000_000
    let hasBeenLinked = !identity.isMaster && !wasNeverLinked
    return NodeReport(
      identity: identity, hasReplicated: hasBeenLinked || number("repl_backlog_histlen") != 0,
      hasBeenLinked: hasBeenLinked,
      linkDownTime: wasNeverLinked ? .milliseconds(identity.uptimeMilliseconds) : .seconds(down),
      timeSinceContact: hasBeenLinked
        ? .seconds(max(down, number("master_last_io_seconds_ago") ?? 0)) : nil)
  }
}
