// SPDX-License-Identifier: Apache-2.0
import Failover
import NIOConcurrencyHelpers

// A replica owns its shard as soon as it has the votes. If it is cut off before it can announce
// that, the old master resumes after five seconds, and loses all later writes when the winner
// returns. Only an election with a higher epoch prevents that.
extension ShardHandover {
  /// Leaves time to ask the successor before Redis ends the master's pause.
  private static let announcementMilliseconds: Int64 = 3000
  private static let marginMilliseconds: Int64 = 1000
  /// Covers the checks before the second election. The pause ends as soon as that is won.
  private static let checkMilliseconds: Int64 = 3000
  private static let pollInterval = Duration.milliseconds(100)

  /// If the successor may have won unnoticed, keeps the master paused until the voters allow
  /// another election, and then hands over to another replica. Call it after `start`.
  ///
  /// - Parameters:
  ///   - replicas: Groups of replicas, by preference.
  ///   - willRequest: Called with that replica just before the request.
  func supersedeIfUnknown(
    withOneOf replicas: [[NodeAddress]], willRequest: (NodeAddress) -> Void
  ) async throws {
    let electionAt = Self.now + VoteCooldown.milliseconds + Self.marginMilliseconds
    let others = replicas.map { $0.filter { $0 != successor.address } }.filter { !$0.isEmpty }
    let next = Site(master: site.master, successors: others, nodeLinks: site.nodeLinks)
    guard try await !isReplaced(by: Self.now + Self.announcementMilliseconds),
      await Self.isMaster(successor) != false, !others.isEmpty
    else { return }
    let pause = electionAt + Self.checkMilliseconds - Self.now
    try await master.require(["CLIENT", "PAUSE", "\(pause)", "WRITE"])
    // Use the lenient checks of a node's stop, because a refusal would be worse than anything that
    // the stricter ones prevent.
    if try await isUnknown(until: electionAt),
      let handover = try? await ShardHandover(next, purpose: .nodeStop)
    {
      try await handover.start { willRequest(handover.successor.address) }
      guard try await isReplaced(by: Self.now + Self.marginMilliseconds) else { return }
    }
    try await master.require(["CLIENT", "UNPAUSE"])
  }

  private func isReplaced(by deadline: Int64) async throws -> Bool {
    while await Self.isMaster(master) != false {
      guard Self.now < deadline else { return false }
      try await Task.sleep(for: Self.pollInterval)
    }
    return true
  }

  /// Returns false as soon as the successor has replaced the master, or answers as a replica.
  private func isUnknown(until deadline: Int64) async throws -> Bool {
    // An unstructured task, because a task group would wait for its connect timeout.
    let hasLost = NIOLockedValueBox(false)
    let watcher = Task { [links = site.nodeLinks, address = successor.address] in
      while await Self.isMaster(try? links.open(address)) != false {
        try await Task.sleep(for: Self.pollInterval)
      }
      hasLost.withLockedValue { $0 = true }
    }
    defer { watcher.cancel() }
    while await Self.isMaster(master) != false, !hasLost.withLockedValue({ $0 }) {
      guard Self.now < deadline else { return true }
      try await Task.sleep(for: Self.pollInterval)
    }
    return false
  }

  /// Nil if the node does not answer.
  private static func isMaster(_ node: ServerLink?) async -> Bool? {
    try? await node?.inspect(timeoutMilliseconds: ServerLinks.replyMilliseconds).node.identity
      .isMaster
  }
}
