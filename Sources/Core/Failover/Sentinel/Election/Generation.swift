// SPDX-License-Identifier: Apache-2.0

/// The master in use. Each new pair of address and run id starts a new generation.
struct Generation {
  let number: UInt64
  let address: NodeAddress
  let runID: String
  /// The config epoch with which the sentinels last reported it.
  var epoch: UInt64
  /// The node that it replaced; nil for the first generation and after a restart in place.
  let previous: NodeAddress?
  let previousRunID: String?
  let adoptedAt: Int64
  let adoptedOffset: UInt64
  /// Its last reply as the master of this generation, and when that probe was started.
  var lastIdentity: NodeIdentity
  var identifiedAt: Int64

  var claim: Claim { Claim(address: address, epoch: epoch) }

  /// Whether the reply comes from this generation's process, and it is still a master.
  func isConfirmed(by identity: NodeIdentity, at address: NodeAddress) -> Bool {
    address == self.address && identity.isMaster && identity.runID == runID
  }
}

/// The statement that a node is the master as of a config epoch.
struct Claim: Hashable {
  var address: NodeAddress
  var epoch: UInt64
}

/// A claim that is being verified.
struct Candidate {
  let claim: Claim
  let since: Int64
}

/// A verified node that is to become the master in use.
struct Decision {
  let claim: Claim
  let identity: NodeIdentity
  /// The reason, for the log and the timeline.
  let evidence: String
  /// Set if no majority of the sentinels reports the node yet.
  var promotion: UnconfirmedPromotion?
  /// Set if this sentinel is still replacing the node, which may then serve only reads.
  var pendingLeader: NodeAddress?
}
