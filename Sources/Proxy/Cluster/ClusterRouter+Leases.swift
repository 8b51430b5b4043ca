// SPDX-License-Identifier: Apache-2.0
import DequeModule
import RESP

// Redirects on a client's own dedicated connection, which carries a blocking command or a watch.
extension ClusterRouter {
  enum LeasedError {
    /// The command is dispatched again.
    case requeued
    /// The client gets this reply instead.
    case replaced([UInt8])
  }

  /// A command that was in flight for longer was blocked, not waiting for a shard.
  private static let blockedMicroseconds: Int64 = 1_000_000
  private static let retryMilliseconds: Int64 = 50

  /// Returns nil if the client gets the error as it is.
  ///
  /// A watch cannot follow its keys to another node, so they count as changed: `EXEC` answers nil,
  /// and the app repeats its transaction.
  func intercept(_ reply: UnsafeRawBufferPointer, on link: Link) -> LeasedError? {
    guard case .leased(let id) = link.purpose, let client = clients[id], client.lane == nil,
      let entry = link.queue.entries.first, entry.kind.hasPosition
    else { return nil }
    let redirect = Redirect(reply)
    if let redirect { learn(from: redirect, at: link.upstream.id.index) }
    if entry.kind == .transactionEnd {
      guard redirect != nil || client.pinned.rejected.watch != nil else { return nil }
      var aborted: [UInt8] = []
      aborted.writeNullArray(client.version)
      return .replaced(aborted)
    }
    guard let redirect else { return nil }
    if client.pinned.blocking != nil {
      if context.meter.nowMicroseconds - entry.sentMicroseconds > Self.blockedMicroseconds {
        client.deadline.clear()
      }
      if link.upstream.leases.deferLeased(link, retryMilliseconds: now + Self.retryMilliseconds) {
        return .requeued
      }
      link.upstream.meter.noMaster()
      return .replaced(.error(ErrorReply.noMaster(redirect.reason)))
    }
    let isQueued = client.pinned.transaction != .none
    guard isQueued || reader.first(of: link).flatMap(reader.name(of:)) == "WATCH" else {
      return nil
    }
    client.pinned.rejected.watch = RejectedState.Failure(cause: .noMaster, milliseconds: now)
    return .replaced(Array((isQueued ? "+QUEUED\r\n" : "+OK\r\n").utf8))
  }
}
