// SPDX-License-Identifier: Apache-2.0

/// The masters whose hosts are silent, each with its detector.
struct SilentHosts {
  /// Requests wait during a silence. A write that was sent to a lost host could not be retried.
  static let reason = "its host is silent"

  private var detectors: [NodeAddress: HostLossDetector] = [:]
  /// The start of each master's last silence that a probe has ended. The heartbeat may keep
  /// reporting it, if the master's name now leads to another address.
  private var disproved: [NodeAddress: Int64] = [:]

  subscript(master: NodeAddress?) -> HostLossDetector? {
    get { master.flatMap { detectors[$0] } }
    set { if let master { detectors[master] = newValue } }
  }

  var addresses: Set<NodeAddress> { Set(detectors.keys) }

  /// - Parameter timing: Nil if host loss detection is off.
  mutating func handle(_ event: HostLossEvent, _ timing: HostLossTiming?, now: Int64) {
    guard let timing else { return }
    switch event {
    case .silent(let master, let silence):
      if detectors[master]?.silentSince == silence.sinceMilliseconds {
        detectors[master]?.stillSilent(silence)
      } else if disproved[master] != silence.sinceMilliseconds {
        detectors[master] = HostLossDetector(
          master: master, silence, timing, after: detectors[master], now: now)
      }
    case .silenceEnded(let master): detectors[master]?.masterAnswered(at: now)
    case .replicaAnswered(let query, let link, let roundTrip):
      detectors[query.master]?.replicaAnswered(
        query, link, roundTripMilliseconds: roundTrip, now: now)
    }
  }

  /// A node answered a probe that was sent at `askedAt`.
  mutating func answered(_ node: NodeAddress, askedAt: Int64, now: Int64) {
    guard let since = detectors[node]?.silentSince, askedAt > since else { return }
    disproved[node] = since
    detectors[node]?.masterAnswered(at: now)
  }

  /// Forgets the silences that are over, and the nodes that are no longer masters.
  mutating func prune(at now: Int64, isMaster: (NodeAddress) -> Bool) {
    guard !detectors.isEmpty else { return }
    detectors = detectors.filter { isMaster($0.key) && !$0.value.isOver(at: now) }
    disproved = disproved.filter { isMaster($0.key) }
  }
}
