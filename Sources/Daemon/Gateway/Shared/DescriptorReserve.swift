// SPDX-License-Identifier: Apache-2.0
import Glibc
import Proxy

/// Keeps file descriptors free for the daemon's own connections, so that clients cannot prevent a
/// failover.
///
/// The kernel always assigns the lowest free number. The highest numbers below the open file limit
/// are therefore reserved simply by not letting clients keep them, and nothing has to be counted.
struct DescriptorReserve: Sendable {
  /// For the monitor, the metrics server, name lookups and files.
  private static let fixedCount = 128
  /// For each worker's reserved admin connections.
  private static let adminCount = 16
  /// For each worker's connections to a cluster, whose shards are unknown at startup.
  private static let clusterCount = 256
  /// How many combinations of database and protocol version are assumed to be in use.
  private static let groupCount = 4

  /// How many descriptors are reserved if the open file limit allows it.
  let wantedCount: Int

  init(_ configuration: GatewayConfiguration) {
    let proxy = configuration.proxy
    let links =
      proxy.dedicatedMax + Self.groupCount * proxy.linksPerGroup
      + (proxy.cluster == nil ? 0 : Self.clusterCount)
    // TLS adds a socket pair to each connection.
    let perWorker = Self.adminCount + links * (configuration.tls == nil ? 1 : 3)
    wantedCount =
      configuration.reservesDescriptors
      ? Self.fixedCount + configuration.workerCount * perWorker : 0
  }

  /// Whether a client must not keep this descriptor, except for administration.
  func contains(_ descriptor: CInt) -> Bool { isInTop(quarters: 4, descriptor) }

  /// Whether a client must not hold this descriptor even briefly.
  func isAmongLast(_ descriptor: CInt) -> Bool { isInTop(quarters: 1, descriptor) }

  /// Whether TLS handshakes have used up their part of the reserve. They get one because a refusal
  /// can be sent only after the handshake.
  var isFullForHandshakes: Bool { isNextInTop(quarters: 3) }

  /// Whether only reserved descriptors are left.
  var isInUse: Bool { isNextInTop(quarters: 4) }

  private func isNextInTop(quarters: Int) -> Bool {
    guard wantedCount > 0 else { return false }
    let next = socket(AF_UNIX, CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    guard next >= 0 else { return true }
    close(next)
    return isInTop(quarters: quarters, next)
  }

  /// Reads the limit each time, because prlimit(1) can change it while the daemon runs.
  private func isInTop(quarters: Int, _ descriptor: CInt) -> Bool {
    var limits = rlimit()
    guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limits) == 0 else { return false }
    let limit = Int(clamping: limits.rlim_cur)
    return Int(descriptor) >= limit - min(wantedCount, limit / 2) * quarters / 4
  }
}
