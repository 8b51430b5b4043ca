// SPDX-License-Identifier: Apache-2.0

/// Sentinels that belong together: they know each other, or watch the same nodes.
struct Deployment {
  /// The MYIDs of those that are watched here.
  private(set) var members: Set<String>
  /// The master and its replicas, by every name.
  private(set) var nodes: Set<NodeAddress>
  /// Seeds among the members, and those of them that answer.
  private(set) var seedCount: Int
  private(set) var answeringSeedCount: Int
  /// Whether any member answers.
  private(set) var isAnswering: Bool
  private var known: Set<String>
  private var runIDs: Set<String>

  /// What one sentinel has told, also if it is silent now; nil: not enough to judge by.
  init?(_ record: SentinelRecord) {
    guard record.knowsMaster, let id = record.id, let peers = record.peers,
      let replicas = record.replicas
    else { return nil }
    members = [id]
    known = Set(peers.map(\.id)).union([id])
    let masters = [record.word?.master, record.replicasMaster].compactMap { $0 }
    nodes = Set(replicas.map(\.address) + masters)
    runIDs = record.word?.masterRunID.map { [$0] } ?? []
    seedCount = record.isSeed ? 1 : 0
    answeringSeedCount = record.isSeed && record.isReachable ? 1 : 0
    isAnswering = record.isReachable
  }

  /// Takes in another group, if they have anything in common. Returns whether they have.
  mutating func join(_ other: Deployment) -> Bool {
    guard
      !known.isDisjoint(with: other.known) || !nodes.isDisjoint(with: other.nodes)
        || !runIDs.isDisjoint(with: other.runIDs)
    else { return false }
    members.formUnion(other.members)
    known.formUnion(other.known)
    nodes.formUnion(other.nodes)
    runIDs.formUnion(other.runIDs)
    seedCount += other.seedCount
    answeringSeedCount += other.answeringSeedCount
    isAnswering = isAnswering || other.isAnswering
    return true
  }
}
