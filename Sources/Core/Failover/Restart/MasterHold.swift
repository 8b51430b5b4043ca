// SPDX-License-Identifier: Apache-2.0

/// A request to keep a restarted master from serving its replicas and clients until it is replaced.
package struct MasterHold: Hashable, Sendable {
  /// How long replacing a held master can take. Outlasts Sentinel's default
  /// `down-after-milliseconds` and its TILT mode.
  package static let millisecondsMax: Int64 = 60_000

  package let address: NodeAddress
  let former: NodeIdentity
  /// How much of the former process's history a replica has.
  let offset: UInt64

  /// Whether a process at ``address`` must be held.
  package func applies(to node: NodeIdentity) -> Bool {
    node.isMaster && node.runID != former.runID && !node.hasBeenCopied
      && node.sharedOffset(with: former).map { $0 < offset } ?? true
  }
}
