// SPDX-License-Identifier: Apache-2.0

import Failover
import Synchronization

/// The queue of the monitor's loop. Any thread may post to it without blocking.
///
/// Replies are always accepted, because each request has at most one. Everything else is bounded:
/// equal link reports are merged, and excess announcements are dropped, since polls catch up.
final class Inbox: Sendable {
  enum Item: Sendable {
    case event(TrackerEvent)
    case note(TrackerNote)
    case cluster(ClusterEvent)
    case clusterNote(ClusterNote)
    /// `CLUSTER FAILOVER` is about to be sent to this replica.
    case switchoverRequested(replica: NodeAddress)
  }

  private struct State {
    var items: [Item] = []
    var reports: Set<LinkReport> = []
    var clusterReports: Set<ClusterReport> = []
    var hasTick = false
  }

  static let droppableMax = 512

  private let state = Mutex(State())
  private let wake: AsyncStream<Void>.Continuation
  /// Fires when there is something to drain.
  let signals: AsyncStream<Void>

  init() {
    (signals, wake) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
  }

  func post(_ item: Item) {
    state.withLock { state in
      switch item {
      case .event(.announced), .event(.failoverAccepted), .event(.hostLoss(.silent)), .note,
        .clusterNote, .switchoverRequested:
        if state.items.count < Self.droppableMax { state.items.append(item) }
      case .event(.linkReported(let report)):
        guard state.items.count < Self.droppableMax, state.reports.insert(report).inserted else {
          return
        }
        state.items.append(item)
      case .cluster(.reported(let report)):
        guard state.items.count < Self.droppableMax, state.clusterReports.insert(report).inserted
        else { return }
        state.items.append(item)
      case .event(.tick):
        if !state.hasTick { state.items.append(item) }
        state.hasTick = true
      case .event(.sentinelPolled), .event(.sentinelFailed), .event(.subscribed),
        .event(.subscriptionLost), .event(.nodeProbed), .event(.nodeFailed), .event(.nodeClosed),
        .event(.waitChanged), .event(.hostLoss), .event(.nodeSpeeds), .cluster:
        state.items.append(item)
      }
    }
    wake.yield()
  }

  /// Wakes the loop, even if the queue is empty.
  func wakeUp() { wake.yield() }

  func post(_ event: TrackerEvent) { post(.event(event)) }

  func drain() -> [Item] {
    state.withLock { state in
      let items = state.items
      state = State()
      return items
    }
  }
}
