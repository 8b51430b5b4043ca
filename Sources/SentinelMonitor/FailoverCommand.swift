// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Sends `SENTINEL FAILOVER` to one sentinel on a separate connection.
struct FailoverCommand: Sendable {
  /// The maximum attempts to reach the right sentinel if an address leads to several.
  private static let connectionsMax = 8

  let configuration: MonitorConfiguration
  let group: any EventLoopGroup
  let inbox: Inbox

  /// First checks the reported master, because another host's failover may already be complete.
  /// Also checks the sentinel's id, because two simultaneous leaders may promote two nodes.
  ///
  /// - Returns: Why the request failed; nil if a failover started, is in progress or is over.
  func send(
    to sentinel: NodeAddress, id: String, from master: NodeAddress
  ) async -> String? {
    guard case .sentinels(_, let name) = configuration.mode else { return "there are no sentinels" }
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
        else { return nil }
        let sentAt = SentinelMonitor.nowMilliseconds
        let replies = try await connection.ask(
          [["SENTINEL", "FAILOVER", name]], timeoutMilliseconds: timeout)
        if case .error(let text)? = replies.first { return text.contains("INPROG") ? nil : text }
        inbox.post(.failoverAccepted(by: sentinel, sentAt: sentAt))
        return nil
      }
      return "a different sentinel now has this address"
    } catch {
      return error.failure.reason
    }
  }
}
