// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Asks one replica about its link to the master, over a persistent connection.
struct LinkQueryWorker: Sendable {
  let address: NodeAddress
  let configuration: MonitorConfiguration
  let group: any EventLoopGroup
  let inbox: Inbox

  /// Answers each query with one event, until the stream ends.
  func run(_ queries: AsyncStream<LinkQuery>) async {
    var connection = KeptConnection(
      dialer: Dialer(node: address, .monitor, configuration, group), group: group, handshake: [])
    for await query in queries {
      let close = query.linkToClose.map { [["CLIENT", "KILL", "LADDR", $0, "TYPE", "master"]] }
      var link: ReplicationLink
      do throws(ConnectionError) {
        let replies = try await connection.ask(
          (close ?? []) + [["CLIENT", "LIST", "TYPE", "master"], ["ROLE"]],
          timeoutMilliseconds: configuration.timings.probeTimeoutMilliseconds)
        link = ReplicationLink(replies: replies)
      } catch {
        connection.failed(error)
        link = .unknown(error.failure.reason)
      }
      let roundTrip = await connection.roundTripMilliseconds
      inbox.post(.hostLoss(.replicaAnswered(query, link, roundTripMilliseconds: roundTrip)))
    }
    connection.close()
  }
}

extension ReplicationLink {
  /// Parses replies that end with those of `CLIENT LIST TYPE master` and `ROLE`.
  fileprivate init(replies: [RESPValue]) {
    for case .error(let message) in replies {
      self = .unknown(message)
      return
    }
    let role = replies.last?.elements ?? []
    let clients = replies.dropLast().last?.text ?? ""
    let address = clients.split(separator: " ").first { $0.hasPrefix("laddr=") }?.dropFirst(6)
    guard role.count == 5, role[0].text == "slave" else {
      self = role.first?.text == "master" ? .promoted : .unknown("unexpected reply to ROLE")
      return
    }
    switch (role[3].text, address, role[4].clampedInteger) {
    case ("connect", _, _): self = .failed
    case ("connecting", _, _): self = .connecting
    case ("connected", let address?, let offset?):
      self = .open(localAddress: String(address), offset: UInt64(clamping: offset))
    case ("connected", _, _): self = .unknown("CLIENT LIST does not show its replication link")
    default: self = .synchronizing
    }
  }
}
