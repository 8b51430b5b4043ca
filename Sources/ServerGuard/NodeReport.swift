// SPDX-License-Identifier: Apache-2.0
import Failover

/// What a node says about its role and its data.
struct NodeReport: Sendable {
  var identity: NodeIdentity
  /// Whether it has replicated since it started, and so may have writes that are on no disk.
  var hasReplicated: Bool
  var linkDownTime = Duration.zero
  /// Whether it has keys or is loading them. It is checked only for an empty master.
  var hasData = false

  /// Whether this replica could lose writes by copying its returning master.
  func mayBeAhead(isMasterEmpty: Bool) -> Bool { hasReplicated || isMasterEmpty && hasData }
}

/// The answers of several servers to one query.
struct Answers<Value: Sendable>: Sendable {
  var values: [NodeAddress: Value] = [:]
  var failures: [NodeAddress: ProbeFailure] = [:]

  subscript(address: NodeAddress) -> Value? { values[address] }

  /// Describes why a server is missing from ``values``.
  func silence(of address: NodeAddress) -> String {
    guard let failure = failures[address] else { return "\(address) does not answer" }
    if case .authentication = failure {
      return "\(address) rejects the username or passwordFile of --config (\(failure.reason))"
    }
    return "\(address) does not answer (\(failure.reason))"
  }
}

extension Answers<NodeReport> {
  /// Why a master must not return to these replicas. Nil after a cold start, in which no replica
  /// has more than its own disk held, unless the master has lost its data.
  func whyMasterMustWait(for replicas: [NodeAddress], isEmpty: Bool) -> String? {
    if let replica = replicas.first(where: { self[$0]?.mayBeAhead(isMasterEmpty: isEmpty) == true })
    {
      let master = isEmpty ? "this empty master" : "this master"
      return "replica \(replica) may have newer data, and no failover has replaced \(master) yet"
    }
    return replicas.first { self[$0] == nil }.map {
      "replica \(silence(of: $0)), and may have newer data"
    }
  }
}

extension Sequence<NodeAddress> {
  /// Without duplicates, and in an order that keeps messages the same between attempts.
  var distinct: [NodeAddress] { Set(self).sorted { ($0.host, $0.port) < ($1.host, $1.port) } }
}
