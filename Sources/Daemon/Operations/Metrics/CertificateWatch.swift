// SPDX-License-Identifier: Apache-2.0
import Failover
import NIOSSL
import Monitor
import Platform
import Settings
import Synchronization

/// Tracks when the certificates of this host and of the servers expire.
///
/// Open connections outlive an expired certificate, so nothing else fails until the next failover.
final class CertificateWatch: Sendable {
  /// How often to look for new servers and changed files, which needs no connection.
  private static let pollInterval = Duration.seconds(2)
  /// How often each server is asked again, because its certificate may have been renewed.
  private static let serverInterval = Duration.seconds(600)
  /// The same after an attempt that got no certificate.
  private static let retryInterval = Duration.seconds(60)
  /// The interval from just before the expiry on, so that status soon shows a renewal.
  private static let expiredInterval = Duration.seconds(10)

  private let files = Mutex<[String: Int]>([:])
  private let servers = Mutex<[NodeAddress: Int]>([:])

  /// Seconds since 1970, by setting or server address.
  var ends: [String: Int] {
    var all = files.withLock { $0 }
    for (address, end) in servers.withLock({ $0 }) { all[address.description] = end }
    return all
  }

  /// Runs until the task is canceled. Returns immediately if nothing uses TLS.
  func watch(_ monitor: TopologyMonitor, _ live: LiveSettings) async {
    // Only a restart changes these settings.
    let settings = live.current
    let named = settings.certificateFiles
    guard !named.isEmpty || settings.redis.tls.enabled || settings.sentinel.tls.enabled else {
      return
    }
    let fileSet = FileSet(named.map(\.path))
    var fileState: FileSet.State?
    var due: [NodeAddress: ContinuousClock.Instant] = [:]
    repeat {
      let state = fileSet.state
      if state != fileState {
        fileState = state
        for (key, path) in named {
          // The daemon keeps using the previous certificate if a file is unusable.
          guard let end = Self.end(ofFile: path, key: key) else { continue }
          files.withLock { $0[key] = end }
        }
      }
      await askServers(monitor, &due)
    } while (try? await Task.sleep(for: Self.pollInterval)) != nil
  }

  private func askServers(
    _ monitor: TopologyMonitor, _ due: inout [NodeAddress: ContinuousClock.Instant]
  ) async {
    let known = monitor.tlsServers
    due = due.filter { known[$0.key] != nil }
    servers.withLock { $0 = $0.filter { known[$0.key] != nil } }
    for (address, tls) in known where due[address] ?? .now <= .now && !Task.isCancelled {
      let end = await monitor.certificateEnd(of: address, tls)
      if let end { servers.withLock { $0[address] = end } }
      let now = Int(HostClock.wallMilliseconds / 1000)
      let left: Int? = servers.withLock { $0[address] }.map { $0 - now }
      // Sentinel keeps listing a removed server, whose last certificate must not count as expired.
      if end == nil, let left, Duration.seconds(left) <= Self.expiredInterval {
        servers.withLock { $0[address] = nil }
      }
      due[address] = .now + Self.interval(hasAnswered: end != nil, secondsLeft: left)
    }
  }

  static func interval(hasAnswered: Bool, secondsLeft: Int?) -> Duration {
    let usual = hasAnswered ? serverInterval : retryInterval
    guard let secondsLeft else { return usual }
    return min(usual, max(expiredInterval, .seconds(secondsLeft) - expiredInterval))
  }

  /// When the certificates in a file expire; nil if it cannot be read.
  static func end(ofFile path: String, key: String) -> Int? {
    let ends = try? NIOSSLCertificate.fromPEMBytes(PEMFile(path).bytes).map(\.notValidAfter)
    // A file with many authorities often has one that expires; others replace it.
    return key.hasSuffix("caFile") ? ends?.max() : ends?.min()
  }
}

extension Settings {
  /// The certificate files that are set, each with its setting.
  var certificateFiles: [(key: String, path: String)] {
    let all: [(String, String?)] = [
      ("redis.tls.certificateFile", redis.tls.certificateFile),
      ("redis.tls.caFile", redis.tls.caFile),
      ("sentinel.tls.certificateFile", sentinel.tls.certificateFile),
      ("sentinel.tls.caFile", sentinel.tls.caFile), ("tcp.certificateFile", tcp.certificateFile),
      ("metrics.certificateFile", metrics.certificateFile),
    ]
    return all.compactMap { key, path in path.map { (key, $0) } }
  }
}
