// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore

/// The tasks that gather evidence about the masters' hosts, for Sentinel and Cluster alike.
struct HostLossWorkers {
  private struct Replica {
    let queries: AsyncStream<LinkQuery>.Continuation
    var usedAt: Int64
  }

  private static let replicaIdleMilliseconds: Int64 = 10_000

  private let configuration: MonitorConfiguration
  private let group: any EventLoopGroup
  private let inbox: Inbox
  private var heartbeats: AsyncStream<HeartbeatWorker.Input>.Continuation?
  private var watched: (masters: Set<NodeAddress>, isUrgent: Bool) = ([], false)
  private var replicas: [NodeAddress: Replica] = [:]

  init(_ configuration: MonitorConfiguration, _ group: any EventLoopGroup, _ inbox: Inbox) {
    (self.configuration, self.group, self.inbox) = (configuration, group, inbox)
  }

  /// Sets the masters that get a heartbeat. Does nothing if host loss detection is off.
  mutating func watch(
    _ addresses: @autoclosure () -> [NodeAddress?], isUrgent: Bool,
    _ tasks: inout DiscardingTaskGroup
  ) {
    guard let timing = configuration.policy.hostLoss else { return }
    let now = TopologyMonitor.nowMilliseconds
    for (address, replica) in replicas where now - replica.usedAt > Self.replicaIdleMilliseconds {
      replica.queries.finish()
      replicas[address] = nil
    }
    let masters = Set(addresses().compactMap { $0 })
    guard (masters, isUrgent) != watched else { return }
    watched = (masters, isUrgent)
    if heartbeats == nil {
      let (stream, inputs) = AsyncStream<HeartbeatWorker.Input>.makeStream()
      heartbeats = inputs
      tasks.addTask { [configuration, group, inbox] in
        var worker = HeartbeatWorker(timing, configuration, group, inbox, inputs)
        await worker.run(stream)
      }
    }
    heartbeats?.yield(.watch(masters, isUrgent: isUrgent))
  }

  mutating func send(_ query: LinkQuery, _ tasks: inout DiscardingTaskGroup) {
    let now = TopologyMonitor.nowMilliseconds
    if replicas[query.replica] == nil {
      let (stream, queries) = AsyncStream<LinkQuery>.makeStream(
        bufferingPolicy: .bufferingNewest(1))
      replicas[query.replica] = Replica(queries: queries, usedAt: now)
      let worker = LinkQueryWorker(
        address: query.replica, configuration: configuration, group: group, inbox: inbox)
      tasks.addTask { await worker.run(stream) }
    }
    replicas[query.replica]?.usedAt = now
    replicas[query.replica]?.queries.yield(query)
  }

  /// Stops all workers, which close their connections.
  mutating func end() {
    heartbeats?.finish()
    for replica in replicas.values { replica.queries.finish() }
    (heartbeats, replicas) = (nil, [:])
  }
}
