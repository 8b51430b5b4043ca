// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// The entry points of a worker whose upstreams are the shards of a cluster.
extension Worker {
  /// Applies the control plane's new view of the cluster.
  package func clusterChanged(_ news: ClusterView, nowMilliseconds: Int64) {
    guard let cluster else { return }
    context.now = nowMilliseconds
    // Replies that have arrived belong to the masters of the old view.
    collectClusterReplies()
    router.addShards(upTo: news.shards.count, context: context, delegate: self)
    let view = cluster.handovers.admit(news, router.upstreams, at: now)
    let before = cluster.map.view.shards
    if !cluster.map.view.halfOpenSlots.isSubset(of: view.halfOpenSlots) {
      sessions.halfOpenSlotClosed()
    }
    let haveSlotsMoved = cluster.updateMap(view)
    for (upstream, master) in zip(router.upstreams, view.shards) {
      _ = upstream.follow(master, nowMilliseconds: nowMilliseconds)
    }
    let haveMastersChanged = !before.elementsEqual(view.shards) {
      $0.generation == $1.generation && $0.isServing == $1.isServing
        && $0.isFailoverImpossible == $1.isFailoverImpossible
    }
    if haveSlotsMoved { sessions.restartScans() }
    if haveSlotsMoved || haveMastersChanged {
      cluster.useFallbacks()
      cluster.resendParked(isViewNew: true)
      rerouteWaiters()
      cluster.rerouteSubscribers()
      cluster.updateListeners()
    }
    cluster.reportGaps(from: before, to: view.shards)
    runResumeQueue()
  }

  func collectClusterReplies() {
    while cluster?.collectReplies() == true { runResumeQueue() }
  }

  /// Dispatches waiting commands again, because they may belong on another shard now. The lists are
  /// reversed because the resume queue is a stack.
  private func rerouteWaiters() {
    for upstream in router.upstreams {
      for id in upstream.waiters.take(.master).reversed() {
        guard let client = clients[id], client.isWaitingForUpstream else { continue }
        if upstream.view.isServing, !client.isInternal { context.noteWait(client) }
        context.waiting.end(client)
      }
    }
    for id in context.waiting.take(.retry).reversed() {
      if let client = clients[id], client.block == .retry { context.waiting.end(client) }
    }
  }

  /// Passes the pending reports for the cluster's control plane to `report`, and removes them.
  package func takeClusterReports(_ report: (ClusterReport) -> Void) {
    guard cluster != nil else { return }
    for one in context.outbox.takeClusterReports() { report(one) }
  }
}

extension Worker: ClusterRouterDelegate {
  func dispatch(_ commands: UnsafeRawBufferPointer, on lane: Client) {
    receive(commands, from: lane)
  }

  func start(_ step: SessionStep, of part: ClusterPart, on lane: Client) {
    sessions.begin(lane, nil, step, .part(part))
  }

  func sessionStepAnswered(_ request: ClusterRequest, of client: Client) {
    sessions.advance(client, with: request)
  }

  func laneRemoved(_ lane: Client) { locks.removeWaits(of: lane) }
}
