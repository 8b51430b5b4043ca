// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Lets a subscriber know that it may have missed messages: by a notice if it has asked for one, or
/// else, with ``ProxyConfiguration/closesSubscribers``, by closing its connection.
///
/// The connection is closed in place of the next message, or after a quiet period. Celery rereads
/// its results before it subscribes again, and misses a result that is published in between. If the
/// connection were closed immediately, that interval would coincide with the writes that have
/// waited for the master.
struct SubscriberGaps: WorkerComponent {
  let context: WorkerContext

  static let quietMilliseconds: Int64 = 1_500

  /// Messages may be missed from now until ``report(to:at:)``.
  func begin(for client: Client) {
    guard mustClose(client) else { return }
    client.pinned.subscriptions.isClosing = true
    context.closingSubscribers[client.id] = nil
  }

  /// Reports that messages may have been missed, once the subscriptions work again. A keyspace
  /// listener's gap is reported to the client that owns the listener.
  func report(to subscriber: Client, at upstream: Upstream) {
    guard let client = clients[subscriber.lane?.owner ?? subscriber.id] else { return }
    if client.pinned.subscriptions.wantsGaps {
      client.pinned.subscriptions.isClosing = false
      return pushNotice(to: client, generation: upstream.view.generation)
    }
    guard client.pinned.subscriptions.isClosing || mustClose(client) else { return }
    client.pinned.subscriptions.isClosing = true
    context.closingSubscribers[client.id] =
      context.closingSubscribers[client.id] ?? now + Self.quietMilliseconds
  }

  /// Closes a client instead of passing it a message that follows a gap. Returns whether it did.
  func closes(_ client: Client, before push: UnsafeRawBufferPointer) -> Bool {
    // "*4\r\n$8\r\npmessage\r\n" is the longest beginning of a message.
    guard client.pinned.subscriptions.isClosing,
      String(decoding: push.prefix(18), as: UTF8.self).contains("message\r\n")
    else { return false }
    context.finish(client)
    return true
  }

  func closeQuietSubscribers() {
    guard !context.closingSubscribers.isEmpty else { return }
    var remaining: [ClientID: Int64] = [:]
    for client in clients.all where client.pinned.subscriptions.isClosing {
      guard let deadline = context.closingSubscribers[client.id] else { continue }
      if deadline <= now { context.finish(client) } else { remaining[client.id] = deadline }
    }
    context.closingSubscribers = remaining
  }

  private func mustClose(_ client: Client) -> Bool {
    configuration.closesSubscribers && client.lane == nil && !client.pinned.subscriptions.isEmpty
      && !client.pinned.subscriptions.wantsGaps && !isCeleryWorker(client.pinned.subscriptions)
  }

  /// Whether the connection subscribes only to Celery's control commands or events, as a worker's
  /// does. It is never closed for a gap: the worker would then drop all its connections, and lose
  /// any job that it has just popped. Unlike a caller, a worker waits for no task results.
  private func isCeleryWorker(_ subscriptions: Subscriptions) -> Bool {
    subscriptions.shardChannels.isEmpty
      && subscriptions.names.allSatisfy {
        let name = String(decoding: $0.bytes, as: UTF8.self)
        return name.hasSuffix(".pidbox") || name.hasSuffix("celeryev/worker.*")
      }
  }

  private func pushNotice(to client: Client, generation: UInt64) {
    var message: [UInt8] = []
    message.writePushHeader(3, client.version)
    message.writeBulk("message")
    message.writeBulk(Subscriptions.gapChannel)
    message.writeBulk("generation \(generation)")
    message.withUnsafeBytes { context.passPush(client, $0) }
  }
}

extension WorkerContext {
  var subscriberGaps: SubscriberGaps { SubscriberGaps(context: self) }
}
