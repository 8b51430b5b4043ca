// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// The only sender of `SENTINEL FAILOVER`.
///
/// It first checks the reported master, because another host's failover may already be complete,
/// and the sentinel's ID, because two simultaneous leaders may promote two nodes.
package struct FailoverRequest: Sendable {
  package enum Outcome: Sendable {
    case accepted(sentAt: Int64)
    /// A failover is in progress or is over.
    case unnecessary
    /// No failover has started.
    case rejected(String)
    /// The sentinel may have started a failover.
    case unanswered(String)
  }

  /// The maximum attempts to reach the right sentinel if an address leads to several.
  private static let connectionsMax = 8

  private let masterName: String
  private let sentinelID: String
  private let master: NodeAddress
  var timeoutMilliseconds = ServerLinks.replyMilliseconds
  /// The command is not sent after this time.
  var deadlineMilliseconds = Int64.max

  /// - Parameter master: The address under which this sentinel knows the master.
  package init(masterName: String, sentinelID: String, master: NodeAddress) {
    (self.masterName, self.sentinelID, self.master) = (masterName, sentinelID, master)
  }

  package func send(to sentinel: NodeAddress, _ links: ServerLinks) async -> Outcome {
    for _ in 0..<Self.connectionsMax {
      do throws(ConnectionError) {
        if let outcome = await send(on: try await links.open(sentinel)) { return outcome }
      } catch {
        return .rejected(error.failure.reason)
      }
    }
    return .rejected("a different sentinel now has this address")
  }

  /// Returns nil if the link leads to another sentinel.
  func send(on link: ServerLink) async -> Outcome? {
    var isSent = false
    do throws(ConnectionError) {
      let known = try await link.ask(
        [["SENTINEL", "MYID"], ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", masterName]],
        timeoutMilliseconds: timeoutMilliseconds)
      guard known[0].text == sentinelID else { return nil }
      let fields = known[1].elements ?? []
      guard fields.count == 2, fields[0].text == master.host, fields[1].text == "\(master.port)"
      else { return .unnecessary }
      let sentAt = TopologyMonitor.nowMilliseconds
      guard sentAt <= deadlineMilliseconds else { return .rejected("the checks took too long") }
      isSent = true
      let replies = try await link.ask(
        [["SENTINEL", "FAILOVER", masterName]], timeoutMilliseconds: timeoutMilliseconds)
      guard case .error(let text)? = replies.first else { return .accepted(sentAt: sentAt) }
      return text.contains("INPROG") ? .unnecessary : .rejected(text)
    } catch {
      return isSent ? .unanswered(error.failure.reason) : .rejected(error.failure.reason)
    }
  }
}
