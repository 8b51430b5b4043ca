// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// A cluster's fast path. A direct command has one key. It is queued as a command of its shard's
// lane, so retries work as usual, and its reply goes straight to the lane's owner.
//
// Like batches, these functions decide nothing. Any other command of the client, or any error,
// makes it leave the fast path until all of its commands are answered.
extension Worker {
  /// Forwards the request that the client's scanner has just found at `start`. Returns its length
  /// in bytes, or nil if it must be dispatched.
  func forwardDirect(
    _ client: Client, _ request: Request, _ bytes: UnsafeRawBufferPointer, from start: Int,
    _ cluster: ClusterRouter
  ) -> Int? {
    guard client.origin == .connection, client.isPlain, client.link == nil,
      client.sessionRuns.isEmpty, let command = plainCommand(client, request, bytes, from: start),
      hasRoom(client, forCommandOf: request.byteCount)
    else { return nil }
    let frame = UnsafeRawBufferPointer(rebasing: bytes[start..<start + request.byteCount])
    let keys = client.scanner.arguments.withUnsafeBufferPointer {
      cluster.planner.keys(of: command.index, RequestArguments(frame: frame, ranges: $0))
    }
    let state = client.joinCluster()
    let revision = cluster.map.revision
    guard case .slot(let slot, count: 1) = keys, state.allowsDirect(revision: revision),
      let shard = cluster.map.shard(of: .slot(slot))
    else { return nil }
    let lane = cluster.lane(.init(destination: .init(shard: shard)), of: client, state)
    let inner = lane.client
    guard inner.isPlain, inner.block == nil, inner.inputCount == 0,
      inner.order.outstanding == lane.direct.count,
      context.hasRoom(inner, frame.count), let link = openLink(of: inner, isWrite: command.isWrite)
    else { return nil }

    lane.direct.append(
      .init(
        position: client.order.issue(), slot: slot, isWrite: command.isWrite,
        byteCount: frame.count, sentMilliseconds: now), frame)
    state.addDirect(revision: revision)
    cluster.keep(frame.count, requests: 1, for: client, state)
    client.commandCount += 1
    context.meter.took(command.index)
    context.meter.currentClass = command.isWrite ? .write : .read
    link.upstream.send(inner, frame, .client, on: link, isPlainWrite: command.isPlainWrite)
    sessions.discardCompressed(of: client)
    return frame.count
  }

  /// Passes up to `count` replies that `deliverBatch` has accepted for a lane to the lane's owner.
  /// Returns their length in bytes, or nil if `first` must go through the lane's output.
  func deliverDirect(
    _ first: Frame, _ bytes: UnsafeRawBufferPointer, from start: Int, count: UInt32,
    of inner: Client, _ link: Link, _ upstream: Upstream
  ) -> Int? {
    // The lane's output and held replies must be matched in order with these replies.
    guard let cluster, let lane = inner.lane, inner.output.isEmpty, !inner.order.hasEarlyReplies,
      let owner = clients[lane.owner], let state = owner.cluster
    else { return nil }
    var (frame, end, left) = (first, start, count)
    while inner.block == nil, lane.direct.count > 0, let due = link.queue.takeReply(),
      let command = lane.direct.popFirst()
    {
      link.failureCount = 0
      context.meter.answered(due, isError: false)
      upstream.meter.answered(due)
      context.budget.refund(inner, due.releasedBytes)
      inner.order.skip()
      let reply = UnsafeRawBufferPointer(rebasing: bytes[end..<end + frame.byteCount])
      cluster.answer(command, with: reply, owner, state)
      end += frame.byteCount
      left -= 1
      guard left > 0, let next = link.scanner.peekPlain(in: bytes, from: end) else { break }
      frame = next
    }
    return end > start ? end - start : nil
  }
}
