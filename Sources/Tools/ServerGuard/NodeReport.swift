// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor

/// What a node says about its role and its data.
struct NodeReport: Sendable {
  var identity: NodeIdentity
  /// Whether the node has sent or received a replication stream since it started.
  var hasReplicated: Bool
  /// Whether the node is a replica that has synchronized, and so may have writes that are on no
  /// disk.
  var hasBeenLinked = false
  var linkDownTime = Duration.zero
  /// For how long the node has certainly received no write; nil if unknown.
  var timeSinceContact: Duration?

  // Only a starting guard reads the following properties.

  var isLoading = false
  /// Whether the node has keys or is loading them.
  var hasData = false
  /// Whether the node was started to replace the master, and has not synchronized since.
  var isSuccessor = false
  /// On a cluster, how long ago the node's master last answered a ping on the bus.
  var masterSilence: Duration?
  /// See ``WriteHistory``.
  var timeMark: Int64?

  var isServing: Bool { identity.isMaster && !isLoading }

  /// The role is ignored, because a cluster's replica reports `master` until it has loaded.
  mutating func markAsSuccessor() {
    guard !hasReplicated else { return }
    (isSuccessor, timeSinceContact) = (true, .milliseconds(identity.uptimeMilliseconds))
  }
}

extension Answers {
  /// The outcome of a handover attempt if the stopping node is missing from `values`. Only a node
  /// that is busy or has timed out is worth a long wait.
  func attempt(without address: NodeAddress) -> Attempt {
    switch failures[address] {
    case .timedOut?: .waiting(silence(of: address))
    case .busy? where failures[address]?.isRejection == false: .waiting(silence(of: address))
    default: .failing(silence(of: address))
    }
  }

  /// Describes why a server is missing from `values`.
  func silence(of address: NodeAddress) -> String {
    guard let failure = failures[address] else { return "\(address) does not answer" }
    if case .authentication = failure {
      return "\(address) rejects the username or passwordFile of --config (\(failure.reason))"
    }
    return "\(address) does not answer (\(failure.reason))"
  }
}

extension Sequence<NodeAddress> {
  /// Without duplicates, and in an order that keeps messages the same between attempts.
  var distinct: [NodeAddress] { Set(self).sorted { ($0.host, $0.port) < ($1.host, $1.port) } }
}
