// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Watches one sentinel: polls it on request, and keeps a subscription to its events. A silent
/// sentinel delays nothing but its own worker.
struct SentinelWorker: Sendable {
  struct Poll: Sendable {
    /// Whether to fetch the lists of sentinels and replicas too.
    let withLists: Bool
  }

  let address: NodeAddress
  let masterName: String
  let configuration: MonitorConfiguration
  let group: any EventLoopGroup
  let inbox: Inbox
  /// Each element requests one poll. The worker stops when the stream ends.
  let requests: AsyncStream<Poll>
  let subscription: SubscriptionCheck

  func run() async {
    await withTaskGroup(of: Void.self) { tasks in
      tasks.addTask { await pollWhenAsked() }
      tasks.addTask { await keepSubscribed() }
      await tasks.next()
      tasks.cancelAll()
    }
  }

  // MARK: Polls

  private func pollWhenAsked() async {
    var connection = KeptConnection(
      dialer: Dialer(sentinel: address, .monitor, configuration, group), group: group,
      handshake: SentinelPoll.handshake)
    for await request in requests {
      do throws(ConnectionError) {
        let sentAt = TopologyMonitor.nowMilliseconds
        let replies = try await connection.ask(
          SentinelPoll.commands(masterName: masterName, withLists: request.withLists),
          timeoutMilliseconds: configuration.timings.queryTimeoutMilliseconds)
        var poll = try SentinelPoll(address: address, replies: replies)
        poll.sentMilliseconds = sentAt
        inbox.post(.sentinelPolled(poll))
        // A subscribed connection cannot send AUTH. Polls cover the moment in which it is replaced.
        if await connection.reauthenticate() { subscription.close() }
      } catch {
        connection.failed(error)
        if !Task.isCancelled { inbox.post(.sentinelFailed(address, error.failure)) }
      }
    }
    connection.close()
  }

  // MARK: Subscription

  private func keepSubscribed() async {
    var dialer = Dialer(sentinel: address, .events, configuration, group)
    var failures = 0
    var loggedRejection: String?
    while !Task.isCancelled {
      do throws(ConnectionError) {
        try await subscribe(&dialer) { failures = 0 }
        loggedRejection = nil
      } catch {
        if case .authentication(let message) = error.failure, loggedRejection != message {
          loggedRejection = message
          inbox.post(.note(.authenticationFailed(address, isSentinel: true, message: message)))
        }
      }
      let wait = Backoff.milliseconds(
        failures: failures, max: configuration.timings.backoffMaxMilliseconds)
      failures += 1
      try? await Task.sleep(for: .milliseconds(wait))
    }
  }

  /// Returns when the subscription ends.
  private func subscribe(
    _ dialer: inout Dialer, onSubscribed: () -> Void
  ) async throws(ConnectionError) {
    let (end, continuation) = AsyncStream<Never>.makeStream()
    // Messages are posted from the connection's own thread, so that they precede a read barrier.
    let connection = try await dialer.open(
      onPush: { value in
        subscription.messageReceived()
        receiveMessage(value)
        return true
      },
      onClose: { continuation.finish() })
    defer { connection.close() }
    let replies = try await connection.ask(
      [["SENTINEL", "MYID"], ["PSUBSCRIBE", "*"]],
      timeoutMilliseconds: configuration.timings.queryTimeoutMilliseconds)
    if case .error(let message) = replies.last {
      let error = ConnectionError.classify(message)
      dialer.recordRejection(error)
      throw error
    }
    dialer.endBackoff()
    onSubscribed()
    inbox.post(.subscribed(address, id: replies[0].text))
    subscription.begin(connection)
    defer {
      subscription.end()
      inbox.post(.subscriptionLost(address))
    }
    for await _ in end {}
  }

  /// `pmessage`, pattern, channel, payload; everything else is a pong.
  private func receiveMessage(_ value: RESPValue) {
    guard let fields = value.elements, fields.count == 4, fields[0].text == "pmessage",
      let name = fields[2].text, let payload = fields[3].text
    else { return }
    inbox.post(.announced(sentinel: address, name: name, payload: payload))
  }
}
