// SPDX-License-Identifier: Apache-2.0
import NIOCore
import Proxy

/// What all workers share, each part behind a lock of its own. `Sources/README.md` says why each is
/// one for the host.
struct SharedParts: Sendable {
  let reports: HostReports
  let denials: HostDenials
  let locks: HostLocks
  let processes: ProcessWatch
  let relay: TLSRelay
  let placement: Placement
  let databases = RefusedDatabases()
  let linkFailures = HostCondition()
  let passwordRejections = HostCondition()
  let figures: HostFigures

  /// - Parameter group: Event loops that speak TLS.
  init(
    _ configuration: GatewayConfiguration, _ directory: StateDirectory?, group: any EventLoopGroup
  ) {
    let note = configuration.note
    let locks = HostLocks(configuration.locks, sessions: configuration.proxy.sessions)
    reports = HostReports(directory)
    denials = HostDenials(directory, countMax: configuration.proxy.denialsMax, note: note)
    self.locks = locks
    processes = ProcessWatch(countMax: configuration.processesMax) { locks.processGone($0) }
    relay = TLSRelay(
      group: group,
      handshakes: Handshakes(openMax: configuration.handshakesMax) {
        note(.handshakesUnfinished($0))
      }, handshakeLimit: .milliseconds(configuration.handshakeMilliseconds),
      linger: .milliseconds(configuration.lingerMilliseconds))
    placement = Placement(workerCount: configuration.shards)
    figures = HostFigures(workerCount: configuration.shards)
  }

  /// Whether the process that has made a connection was watched, and has ended.
  func hasEnded(_ peer: Peer?) -> Bool {
    peer?.processKey.map { processes.pid(of: $0) == nil } ?? false
  }
}
