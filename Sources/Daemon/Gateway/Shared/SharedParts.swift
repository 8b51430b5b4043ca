// SPDX-License-Identifier: Apache-2.0
import NIOCore
import Proxy
import Sessions

/// The state shared by all workers. Each part does its own locking.
struct SharedParts: Sendable {
  /// Shared so that each failover or outage has one report, which covers every worker's requests.
  let reports: HostReports
  /// Shared so that a revoked session is refused by every worker, even after a restart.
  let revocations: HostRevocations
  /// Shared so that a lock has only one holder, no matter which workers serve its clients.
  let locks: HostLocks
  /// Shared because a process can have connections on several workers, but exits only once.
  let processes: ProcessWatch
  /// Shared so that the limit on TLS handshakes in progress applies to the whole daemon.
  let relay: TLSRelay
  /// Shared so that a new client can go to the worker with the fewest clients.
  let placement: Placement
  /// Shared so that a refused database is logged once, not once per worker.
  let databases = RefusedDatabases()
  /// Shared so that failing connections to Redis are logged once, not once per worker.
  let linkFailures = HostCondition()
  /// Shared so that a password rejected by Redis is logged once, not once per worker.
  let passwordRejections = HostCondition()
  /// Shared so that clients see a single daemon in `INFO`, in client IDs and in the limit on wrong
  /// passwords.
  let statistics: HostStatistics
  /// Shared because the open file limit applies to the whole process.
  let descriptors: DescriptorReserve
  /// Shared because an app may read a session on one connection and write it on another.
  let versionReads = VersionReads()
  /// Shared so that every worker knows which routes only read.
  let routes = HostRoutes()

  /// - Parameter group: The event loops that handle TLS.
  init(
    _ configuration: GatewayConfiguration, _ directory: StateDirectory?, group: any EventLoopGroup
  ) {
    let note = configuration.note
    let locks = HostLocks(configuration.locks, sessions: configuration.proxy.sessions)
    locks.requireReplicas(configuration.proxy.replicasNeededToWrite)
    reports = HostReports(directory)
    revocations = HostRevocations(
      directory, countMax: configuration.proxy.pendingRevocationsMax, note: note)
    self.locks = locks
    descriptors = DescriptorReserve(configuration)
    processes = ProcessWatch(countMax: configuration.processesMax, reserve: descriptors) {
      locks.processGone($0)
    }
    relay = TLSRelay(
      group: group,
      handshakes: Handshakes(openMax: configuration.handshakesMax, reserve: descriptors) {
        note(.handshakesUnfinished($0))
      }, handshakeLimit: .milliseconds(configuration.handshakeMilliseconds),
      linger: .milliseconds(configuration.lingerMilliseconds))
    placement = Placement(workerCount: configuration.workerCount)
    statistics = HostStatistics(workerCount: configuration.workerCount)
  }

  /// Whether the process that opened a connection was being watched and has exited.
  func hasEnded(_ peer: Peer?) -> Bool {
    peer?.processKey.map { processes.pid(of: $0) == nil } ?? false
  }
}
