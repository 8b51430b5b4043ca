// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// In a cluster, each step of a command becomes separate runs on the client's lanes.
extension SessionRunner {
  /// Continues a command whose step every shard has answered.
  func advance(_ client: Client, with request: ClusterRequest) {
    let position = request.position
    guard let calls = clusterCalls, let run = request.run, client.sessionRuns[position] === run
    else { return }
    guard case .call(_, let merges) = request.receiver else {
      let isConfirmed = request.replies.allSatisfy { $0 == ClusterCalls.confirmation(true) }
      return finishConfirmation(client, position, isConfirmed: isConfirmed)
    }
    let replies = calls.replies(to: request, merges)
    for lead in replies.dropLast() {
      run.leadReplies? += 1
      lead.withUnsafeBytes { run.operation?.receivedLead($0) }
    }
    // An outdated part is answered with a null, which cannot be merged. The command restarts.
    if run.isOutdated, !request.replies.contains(where: ReplyMerge.isError) {
      return advance(client, position, .null)
    }
    replies.last?.withUnsafeBytes { advance(client, position, $0) }
  }

  /// Passes the result of a lane's run to the request that it is a part of.
  func finishPart(_ part: ClusterPart, _ answer: SessionReply, on client: Client) {
    guard let calls = clusterCalls, let lane = client.lane else { return }
    var reply: [UInt8] = []
    answer.write(into: &reply, .two)
    calls.noteReply(reply, to: part)
    calls.cluster.answer(part, reply, on: lane)
  }

  /// Applies the pending revocations again, because keys that they missed are visible now.
  func halfOpenSlotClosed() {
    backlog.revocationRetries.masterChanged(at: now)
    backlog.postponedRevocations.slotRepaired()
  }

  /// Keeps a revocation that has ended, if it may have missed keys in a half-open slot. Returns the
  /// command if the host has to save it.
  func finishRevocation(
    _ command: PostponedRevocations.Command, _ run: SessionRun, _ answer: SessionReply
  ) -> PostponedRevocations.Command? {
    defer { forgetDroppedRevocations() }
    let hasFailed = if case .error = answer { true } else { false }
    guard case .cleanup = run.purpose, let operation = run.operation else {
      // A client that gets an error repeats the command itself.
      guard run.usedHalfOpenSlot, !hasFailed else { return nil }
      backlog.postponedRevocations.add(command)
      context.outbox.append(.deny(command.record))
      return command
    }
    learn(from: operation, answer, isApplied: run.isAppliedOnShards)
    if run.usedHalfOpenSlot, !hasFailed {
      backlog.postponedRevocations.add(command)
    } else if hasFailed || command.isRestored {
      let hasRevoked = !operation.pendingRevocations.isEmpty
      backlog.postponedRevocations.retry(command, countsAsFailure: hasRevoked, at: now)
    } else {
      backlog.postponedRevocations.drop(command)
    }
    return nil
  }

  private func forgetDroppedRevocations() {
    for record in backlog.postponedRevocations.takeDropped() {
      context.outbox.append(.allow(record))
    }
  }

  func repeatRevocation(_ command: PostponedRevocations.Command, on client: Client) {
    let parsed = reader.withArguments(command.frame) {
      SessionOperation.parse($0, backlog.context, clientDatabase: 0, random: &context.host.random)
    }
    guard case .operation(var operation) = parsed else {
      backlog.postponedRevocations.drop(command)
      return forgetDroppedRevocations()
    }
    let step = operation.start(nowMilliseconds: now, hints: backlog.hints)
    begin(client, operation, step, .cleanup, revocation: command)
  }

  /// The shard of a lock command's session. Finding it costs a hash, so this returns nil once every
  /// shard has had a master.
  func startingShard(ofLock request: SessionRequest) -> Upstream? {
    guard let cluster = clusterCalls?.cluster,
      cluster.router.upstreams.contains(where: \.isFirstMasterAwaited),
      let id = request.arguments.argument(1).flatMap({ SessionID(Array($0)) })
    else { return nil }
    let stored = request.namespace.stored(id, as: configuration.sessions.idStorage)
    let key = backlog.context.keys.lock(stored)
    return cluster.map.view.slots[HashSlot(key: key).index].map(cluster.upstream)
  }

  /// Restarts scans after slots have moved, because keys may have moved behind their cursors.
  func restartScans() {
    for client in clients.all {
      for run in client.sessionRuns.all where run.isKeyspaceScan { run.operation?.masterChanged() }
    }
  }
}
