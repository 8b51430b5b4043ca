// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// Performs the moves that `MasterPlacement` decides.
extension TopologyMonitor {
  /// This many failures are not logged, unless they are final. A failed check is usually transient,
  /// or means that another daemon was faster.
  private static let quietFailuresMax = 2
  private static let retryMillisecondsMax: Int64 = 30_000
  private static let turnRetryMilliseconds: Int64 = 4000

  func placeMasters(following updates: AsyncStream<TrackerStatus>) async {
    var placement = MasterPlacement(
      avoidsSlowMasters: configuration.policy.avoidsSlowNodes,
      spreadsMasters: configuration.policy.spreadsMasters
    )
    var (failureCount, retryAt) = (0, Int64.min)
    var logged: String?
    for await status in updates {
      let decision = placement.decide(PlacementFacts(status, nodeSpeeds), now: Self.nowMilliseconds)
      if decision == .stay { (failureCount, logged) = (0, nil) } else { requestNodeSpeeds() }
      guard case .move(let move) = decision, Self.nowMilliseconds >= retryAt else { continue }
      var delay = Self.turnRetryMilliseconds
      do throws(FailoverRefusal) {
        if try await perform(move) { configuration.onMasterMove(move, nil) }
      } catch {
        delay = min(250 << Int64(min(failureCount, 10)), Self.retryMillisecondsMax)
        failureCount += 1
        if error.isFinal || failureCount > Self.quietFailuresMax, logged != error.description {
          logged = error.description
          configuration.onMasterMove(move, logged)
        }
      }
      retryAt = Self.nowMilliseconds + Backoff.jittered(delay)
    }
  }

  /// Returns false if it is another daemon's turn. The checks come first, so that a daemon that
  /// cannot act does not keep the others from acting.
  private func perform(_ move: MasterPlacement.Move) async throws(FailoverRefusal) -> Bool {
    guard let cluster = status.cluster else {
      var handover = try await prepareHandover(.automatic)
      guard handover.master.address == move.master else { return false }
      try await handover.check()
      return try await inTurn(move, keptBy: handover.master) { try await start(&handover, by: $0) }
    }
    let handover = try await prepareHandover(
      .automatic, from: move.master, toOneOf: move.successors)
    let slot = HashSlot(key: SwitchoverTurn.key.utf8).index
    let owner = cluster.owners.first { $0.slots.ranges.contains { $0.contains(slot) } }
    var keeper = handover.master
    if let address = owner?.view.address, address != move.master {
      keeper = try await nodeLinks.reach(address).link
    }
    return try await inTurn(move, keptBy: keeper) { try await start(handover, by: $0) }
  }

  private func inTurn(
    _ move: MasterPlacement.Move, keptBy node: ServerLink,
    _ start: (_ deadline: Int64) async throws -> Void
  ) async throws(FailoverRefusal) -> Bool {
    let deadline = Self.nowMilliseconds + SwitchoverTurn.startMilliseconds
    let reply = try? await node.ask([SwitchoverTurn.claim(toReplace: move.master)]).first
    if case .error(let text)? = reply {
      throw FailoverRefusal("cannot write \(SwitchoverTurn.key): \(text)")
    }
    guard reply?.text != SwitchoverTurn.taken else { return false }
    guard reply?.text == SwitchoverTurn.granted else {
      throw FailoverRefusal(reply?.text ?? "\(node.address) does not answer")
    }
    do { try await start(deadline) } catch { throw FailoverRefusal("\(error)", isFinal: true) }
    return true
  }
}
