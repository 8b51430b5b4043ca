// SPDX-License-Identifier: Apache-2.0
import Failover

// Any command in flight may be the reason why Redis closed a shared connection. The replacement
// connection therefore carries one client's retries at a time, and nothing else until all are done.
extension Retries {
  /// With more suspects than this, several clients are retried together to bound the delay.
  private static let singleSuspectsMax = 64

  /// Retries the next suspect once the previous one is answered. After the last one, the link is
  /// shared again.
  func retrySuspects(_ link: Link) {
    guard let generation = link.isolatedGeneration, link.state == .ready else { return }
    while generation == upstream.view.generation, upstream.view.isServing {
      // A stamped write is retried only after its lookup, and must be isolated then too.
      resolveAttempts()
      guard link.queue.isEmpty, !upstream.stampState.isLookingUp else { return }
      let commands = takeNextSuspects(link)
      if commands.isEmpty { break }
      for command in commands { resend(command, on: link) }
    }
    link.isolatedGeneration = nil
    resendDue(link, isNew: link.queue.isEmpty)
    upstream.wakeMasterWaiters()
    upstream.delegate?.availabilityChanged()
  }

  /// Takes the commands of the next suspect. They stay together, so that they keep their order.
  private func takeNextSuspects(_ link: Link) -> [DeferredCommand] {
    var seen: Set<ClientID> = []
    var suspects: [ClientID] = []
    for command in link.deferred.commands where seen.insert(command.due.client).inserted {
      if command.isReplyLost, !isHeldByFence(command) { suspects.append(command.due.client) }
    }
    var chosen = Set(suspects.prefix(1 + suspects.count / Self.singleSuspectsMax))
    return link.deferred.take { command in
      if isHeldByFence(command) { chosen.remove(command.due.client) }
      return chosen.contains(command.due.client)
    }
  }

  private func isHeldByFence(_ command: DeferredCommand) -> Bool {
    clients[command.due.client].map { isPaused(command, of: $0) } ?? false
  }
}
