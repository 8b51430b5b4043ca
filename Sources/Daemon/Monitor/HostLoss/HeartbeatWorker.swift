// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import NIOPosix
import RESP
import Synchronization

/// Runs a `Heartbeat` for each master, on a dedicated connection. The tracker hears only about a
/// silence, so the pings cost it nothing.
struct HeartbeatWorker {
  /// Each producer has a bounded number of these pending.
  enum Input: Sendable {
    /// - Parameter isUrgent: Whether an incident is in progress. Even an idle host pings then.
    case watch(Set<NodeAddress>, isUrgent: Bool)
    case opened(NodeAddress, Link)
    case notOpened(NodeAddress, retryMilliseconds: Int64)
    case connected(NodeAddress, Heartbeat.ConnectionResult)
    case tick
  }

  struct Link: Sendable {
    let connection: RESPConnection
    let peer: SocketAddress
    let replies: ReplyCounter
  }

  final class ReplyCounter: Sendable {
    let count = Atomic(0)
  }

  private enum State {
    case closed(retryAt: Int64)
    case opening
    case open(Link, Heartbeat)
  }

  private static let reopenMilliseconds: Int64 = 1000

  let timing: HostLossTiming
  let configuration: MonitorConfiguration
  let group: any EventLoopGroup
  let inbox: Inbox
  let inputs: AsyncStream<Input>.Continuation
  private var masters: [NodeAddress: State] = [:]
  private var isUrgent = false
  private var activity = AppActivity()

  init(
    _ timing: HostLossTiming, _ configuration: MonitorConfiguration, _ group: any EventLoopGroup,
    _ inbox: Inbox, _ inputs: AsyncStream<Input>.Continuation
  ) {
    (self.timing, self.configuration, self.group) = (timing, configuration, group)
    (self.inbox, self.inputs) = (inbox, inputs)
  }

  /// Runs until the stream ends.
  mutating func run(_ stream: AsyncStream<Input>) async {
    var timer: Scheduled<Void>?
    for await input in stream {
      timer?.cancel()
      handle(input)
      guard let due = await tick() else { continue }
      let deadline = NIODeadline.uptimeNanoseconds(UInt64(clamping: due) * 1_000_000)
      timer = group.next().scheduleTask(deadline: deadline) { [inputs] in inputs.yield(.tick) }
    }
    timer?.cancel()
    handle(.watch([], isUrgent: false))
  }

  private mutating func handle(_ input: Input) {
    let now = TopologyMonitor.nowMilliseconds
    switch input {
    case .watch(let addresses, let isUrgent):
      self.isUrgent = isUrgent
      for (address, state) in masters where !addresses.contains(address) {
        if case .open(let link, _) = state { link.connection.close() }
        masters[address] = nil
      }
      for address in addresses where masters[address] == nil {
        masters[address] = .closed(retryAt: now)
      }
    case .opened(let address, let link):
      guard case .opening? = masters[address] else { return link.connection.close() }
      masters[address] = .open(
        link, Heartbeat(master: address, timing: timing, nowMilliseconds: now))
    case .notOpened(let address, let delay):
      guard case .opening? = masters[address] else { return }
      masters[address] = .closed(retryAt: now + Backoff.jittered(delay))
    case .connected(let address, let result):
      guard case .open(let link, var heartbeat)? = masters[address] else { return }
      let actions = heartbeat.connected(result)
      masters[address] = .open(link, heartbeat)
      for action in actions { perform(action, address, link) }
    case .tick: break
    }
  }

  /// Returns when the next tick is due.
  private mutating func tick() async -> Int64? {
    let isActive =
      activity.isActive(
        commandCount: configuration.commandCount(), at: TopologyMonitor.nowMilliseconds) || isUrgent
    for (address, state) in masters {
      switch state {
      case .opening: break
      case .closed(let retryAt): if TopologyMonitor.nowMilliseconds >= retryAt { open(address) }
      case .open(let link, var heartbeat):
        let replyCount = link.replies.count.load(ordering: .relaxed)
        // The time comes first, so that a delay cannot make an old reading look like a silence.
        let now = TopologyMonitor.nowMilliseconds
        let socket = await link.connection.socketState(replyCount: replyCount)
        let actions = heartbeat.tick(socket, isActive: isActive, nowMilliseconds: now)
        masters[address] = .open(link, heartbeat)
        for action in actions { perform(action, address, link) }
      }
    }
    return masters.values.compactMap { state in
      switch state {
      case .closed(let retryAt): retryAt
      case .opening: nil
      case .open(_, let heartbeat): heartbeat.dueMilliseconds
      }
    }.min()
  }

  private mutating func perform(_ action: Heartbeat.Action, _ address: NodeAddress, _ link: Link) {
    switch action {
    case .ping: link.connection.send(["PING"])
    case .connect:
      ConnectionProbe.start(to: link.peer, on: group.next()) { [inputs] in
        inputs.yield(.connected(address, $0))
      }
    case .report(let event): inbox.post(.hostLoss(event))
    case .replaceConnection:
      link.connection.close()
      masters[address] = .closed(retryAt: TopologyMonitor.nowMilliseconds)
    }
  }

  private mutating func open(_ address: NodeAddress) {
    masters[address] = .opening
    Task(executorPreference: LoopExecutor(group.next())) { [configuration, group, inputs] in
      var dialer = Dialer(node: address, .heartbeat, configuration, group)
      let replies = ReplyCounter()
      var delay = Self.reopenMilliseconds
      do throws(ConnectionError) {
        // Even an error reply comes from a live host.
        let connection = try await dialer.open(onPush: { _ in
          replies.count.add(1, ordering: .relaxed)
          return true
        })
        if let peer = connection.channel.remoteAddress {
          let link = Link(connection: connection, peer: peer, replies: replies)
          if case .enqueued = inputs.yield(.opened(address, link)) { return }
        }
        connection.close()
      } catch {
        if case .authentication = error.failure {
          delay = configuration.timings.refusedBackoffMilliseconds
        }
      }
      inputs.yield(.notOpened(address, retryMilliseconds: delay))
    }
  }
}
