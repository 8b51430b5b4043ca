// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// `SENTINEL FAILOVER`, told to one sentinel on a connection of its own.
struct FailoverCommand: Sendable {
  /// Where one address stands for several sentinels, so many connections are made to find the right
  /// one.
  private static let connectionsMax = 8

  let configuration: MonitorConfiguration
  let group: any EventLoopGroup

  /// First asks which master the sentinel names: another host may have been faster, and its
  /// failover over. And which sentinel it is: one address may stand for several, and two that lead
  /// at once may promote two nodes.
  ///
  /// - Returns: Why this command began no failover; nil: it did, or one goes on already.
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
        let words = known[1].elements ?? []
        guard words.count == 2, words[0].text == master.host, words[1].text == "\(master.port)"
        else { return nil }
        let replies = try await connection.ask(
          [["SENTINEL", "FAILOVER", name]], timeoutMilliseconds: timeout)
        guard case .error(let text)? = replies.first, !text.contains("INPROG") else { return nil }
        return text
      }
      return "a different sentinel now has this address"
    } catch {
      return error.failure.reason
    }
  }
}
