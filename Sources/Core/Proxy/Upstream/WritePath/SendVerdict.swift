// SPDX-License-Identifier: Apache-2.0
import Failover

/// Whether a request may be sent. Like any request, it also needs a connection to the master.
enum SendVerdict: Equatable {
  enum Reason {
    /// A failover is replacing the master.
    case fence
    /// Too few replicas are in sync to confirm a write.
    case replicas
    /// The replies that wait for replicas have used up their memory.
    case memory
    /// The master has stopped answering writes.
    case unresponsiveMaster
    /// A majority of the sentinels has yet to confirm the master.
    case confirmation
  }

  case send
  case wait(Reason)
}

extension WriteConditions {
  /// The one answer to "may this write be sent?".
  @inline(__always) func sendVerdict(_ effect: Effect, _ policy: Durability) -> SendVerdict {
    let ofMemory: SendVerdict = isMemoryFull && policy.isReplicated ? .wait(.memory) : .send
    let ofReplicas: SendVerdict = lacksReplicas && policy.isInSync ? .wait(.replicas) : ofMemory
    switch effect {
    case .read: return .send
    case .comparison: return ofReplicas
    // Without replicas, its reply is not held.
    case .touch: return isFenced ? .wait(.fence) : ofReplicas == .wait(.replicas) ? .send : ofMemory
    case .background, .continuation: return isFenced ? .wait(.fence) : .send
    case .lock where master != .confirmed: return .wait(.confirmation)
    case .write, .blockingPop, .lock:
      if isFenced { return .wait(.fence) }
      return isUnresponsive && policy.isReplicated && ofReplicas == .send
        ? .wait(.unresponsiveMaster) : ofReplicas
    }
  }
}

// Outside a worker, only the view is known.
extension MasterView {
  /// - Parameter minReplicas: `durability.minReplicas`; 0 unless writes wait for the in-sync set.
  package func grantsLocks(minReplicas: Int?) -> Bool { sendVerdict(.lock, minReplicas) == .send }

  package func lacksReplicas(minReplicas: Int) -> Bool {
    sendVerdict(.comparison, minReplicas) == .wait(.replicas)
  }

  private func sendVerdict(_ effect: Effect, _ configured: Int?) -> SendVerdict {
    var conditions = WriteConditions(lacksReplicas: !hasReplicas(atLeast: minReplicas(configured)))
    conditions.follow(self)
    return conditions.sendVerdict(effect, .replicated(.inSync, timeoutMilliseconds: 0))
  }
}
