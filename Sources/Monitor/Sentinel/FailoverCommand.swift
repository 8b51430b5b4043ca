// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Sends `SENTINEL FAILOVER` to one sentinel on a separate connection.
struct FailoverCommand: Sendable {
  private enum Outcome: Equatable {
    case accepted
    /// A failover is in progress or is over.
    case unnecessary
    case failed(String)
  }

  /// The maximum attempts to reach the right sentinel if an address leads to several.
  private static let connectionsMax = 8

  let configuration: MonitorConfiguration
  let group: any EventLoopGroup
  let inbox: Inbox

  /// - Parameter replicas: The nodes that get a ``ReplicaPause`` if the sentinel accepts.
  func run(
    at sentinel: NodeAddress, id: String, from master: NodeAddress, pausing replicas: [NodeAddress]
  ) async {
    let pause = ReplicaPause(replicas, configuration, group)
    let outcome = await send(to: sentinel, id: id, from: master)
    if case .failed(let reason) = outcome {
      inbox.post(.note(.failoverNotHastened(master, reason: "\(sentinel): \(reason)")))
    }
    await pause.finish(isFailoverAccepted: outcome == .accepted)
  }

  /// First checks the reported master, because another host's failover may already be complete.
  /// Also checks the sentinel's id, because two simultaneous leaders may promote two nodes.
  private func send(
    to sentinel: NodeAddress, id: String, from master: NodeAddress
  ) async -> Outcome {
    guard case .sentinels(_, let name) = configuration.mode else {
      return .failed("there are no sentinels")
    }
    var dialer = Dialer(sentinel: sentinel, .monitor, configuration, group)
    let timeout = configuration.timings.queryTimeoutMilliseconds
    do throws(ConnectionError) {
      for _ in 0..<Self.connectionsMax {
        let connection = try await dialer.open()
        defer { connection.close() }
        let known = try await connection.ask(
          [["SENTINEL", "MYID"], ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name]],
          timeoutMilliseconds: timeout)
        guard known[0].text == id else { continue }
        let fields = known[1].elements ?? []
        guard fields.count == 2, fields[0].text == master.host, fields[1].text == "\(master.port)"
        else { return .unnecessary }
        let sentAt = TopologyMonitor.nowMilliseconds
        let replies = try await connection.ask(
          [["SENTINEL", "FAILOVER", name]], timeoutMilliseconds: timeout)
        if case .error(let text)? = replies.first {
          return text.contains("INPROG") ? .unnecessary : .failed(text)
        }
        inbox.post(.failoverAccepted(by: sentinel, sentAt: sentAt))
        return .accepted
      }
      return .failed("a different sentinel now has this address")
    } catch {
      return .failed(error.failure.reason)
    }
  }
}
