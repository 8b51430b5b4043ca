// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Watches one sentinel: polls it on request, and keeps a subscription to its events. A silent
/// sentinel delays nothing but its own worker.
struct SentinelWorker: Sendable {
  struct Poll: Sendable {
    /// Whether the lists of sentinels and replicas are asked for, too.
    let withLists: Bool
  }

  let address: NodeAddress
  let masterName: String
  let configuration: MonitorConfiguration
  let group: any EventLoopGroup
  let inbox: Inbox
  /// Each element asks for one poll; its end ends the worker.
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
      dialer: Dialer(sentinel: address, .monitor, configuration, group),
      introduction: SentinelPoll.introduction)
    // A subscribed connection cannot send AUTH. Polls cover the moment in which it is replaced.
    connection.onNewPassword = { [subscription] in subscription.close() }
    for await request in requests {
      do throws(ConnectionError) {
        let replies = try await connection.ask(
          SentinelPoll.commands(masterName: masterName, withLists: request.withLists),
          timeoutMilliseconds: configuration.timings.queryTimeoutMilliseconds)
        let poll = try SentinelPoll(address: address, replies: replies)
        inbox.post(.sentinelPolled(poll))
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
    var notedRefusal: String?
    while !Task.isCancelled {
      do throws(ConnectionError) {
        try await subscribe(&dialer) { failures = 0 }
        notedRefusal = nil
      } catch {
        if case .authentication(let message) = error.failure, notedRefusal != message {
          notedRefusal = message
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
    // On the connection's own thread: a shard that asks what sentinels have said must hear of it.
    let connection = try await dialer.open(
      onPush: { value in
        subscription.heard()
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
      dialer.remember(error)
      throw error
    }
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
    guard let words = value.elements, words.count == 4, words[0].text == "pmessage",
      let name = words[2].text, let payload = words[3].text
    else { return }
    inbox.post(.announced(sentinel: address, name: name, payload: payload))
  }
}
