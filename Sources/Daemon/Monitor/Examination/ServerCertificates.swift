// SPDX-License-Identifier: Apache-2.0
import Failover
import NIOCore
import NIOSSL
import RESP
import Synchronization

extension TopologyMonitor {
  /// The known nodes and sentinels that use TLS.
  package var tlsServers: [NodeAddress: TLS] {
    let status = status
    var nodes: [NodeAddress?] = [status.view.address] + status.replicas.map(\.address)
    for shard in status.cluster?.shards ?? [] {
      nodes += [shard.view.address] + shard.replicas.map(\.address)
    }
    if case .fixed(let address) = configuration.mode { nodes.append(address) }
    var servers: [NodeAddress: TLS] = [:]
    for case let node? in nodes { servers[node] = configuration.redisTLS }
    for sentinel in status.sentinels where !sentinel.isForeign {
      servers[sentinel.address] = configuration.sentinelTLS
    }
    return servers
  }

  /// When the certificate that a server presents to new connections expires, in seconds since 1970,
  /// whether or not it is trusted. Nil if the server is unreachable.
  package func certificateEnd(of address: NodeAddress, _ tls: TLS) async -> Int? {
    // A server logs every failed handshake, so an ordinary one comes first. It needs no login.
    let connection = try? await RESPConnection.connect(
      to: address, tls: tls, names: configuration.names,
      timeoutMilliseconds: Self.askMilliseconds, group: group)
    guard let connection else { return nil }
    defer { connection.close() }
    do {
      _ = try await connection.ask([["PING"]], timeoutMilliseconds: Self.askMilliseconds)
      return await connection.certificateEnd
    } catch {
      return await refusedCertificateEnd(error, address, tls)
    }
  }

  /// The expiry of the certificate that made a connection fail; nil after other failures.
  func refusedCertificateEnd(
    _ error: ConnectionError, _ address: NodeAddress, _ tls: TLS?
  ) async -> Int? {
    guard case .tls = error.failure, let tls else { return nil }
    let end = Mutex<Int?>(nil)
    let connection = try? await RESPConnection.connect(
      to: address, tls: tls, names: configuration.names,
      timeoutMilliseconds: Self.askMilliseconds, group: group,
      verify: { certificates, verdict in
        end.withLock { $0 = certificates.first?.notValidAfter }
        verdict.succeed(.failed)
      })
    // The handshake fails, so nothing is sent.
    _ = try? await connection?.ask([["PING"]], timeoutMilliseconds: Self.askMilliseconds)
    connection?.close()
    return end.withLock { $0 }
  }
}
