// SPDX-License-Identifier: Apache-2.0

/// The masters whose hosts are silent, each with its detector.
struct SilentHosts {
  /// Requests wait during a silence. A write that was sent to a lost host could not be retried.
  static let reason = "its host is silent"

  private var detectors: [NodeAddress: HostLossDetector] = [:]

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
      } else {
        detectors[master] = HostLossDetector(master: master, silence, timing, now: now)
      }
    case .silenceEnded(let master): detectors[master] = nil
    case .replicaAnswered(let query, let link):
      detectors[query.master]?.replicaAnswered(query, link, now: now)
    }
  }

  /// Forgets the nodes that are no longer masters.
  mutating func keep(where isMaster: (NodeAddress) -> Bool) {
    if !detectors.isEmpty { detectors = detectors.filter { isMaster($0.key) } }
  }
}
