// SPDX-License-Identifier: Apache-2.0

/// An observation about a master's host.
package enum HostLossEvent: Sendable, Equatable {
  /// This master's kernel is silent. Repeated while the silence lasts.
  case silent(NodeAddress, HostSilence)
  case silenceEnded(NodeAddress)
  case replicaAnswered(LinkQuery, ReplicationLink)
}

/// A period in which a master's kernel has answered nothing.
package struct HostSilence: Sendable, Equatable {
  var sinceMilliseconds: Int64
  /// When the silence was last confirmed.
  var checkedMilliseconds: Int64
  /// The round-trip time to the master before the silence.
  var roundTripMilliseconds: Int64 = 0
  /// Whether packets to or from the master were lost recently.
  var isNetworkLossy = false
}

/// Asks a replica about its link to the master. A `replicaAnswered` event must follow, unless a
/// later query to the same replica replaces this one.
package struct LinkQuery: Sendable, Equatable {
  package var replica: NodeAddress
  /// If set, the replica first closes the link with this local address, and so has to reconnect.
  /// The address is new for each link, so the queries of many hosts close only one.
  package var linkToClose: String?
  var master: NodeAddress
  var askedMilliseconds: Int64
}

/// A replica's link to its master, as `ROLE` describes it.
package enum ReplicationLink: Sendable, Equatable {
  /// The link is open, which it stays for `repl-timeout` after the master's host is lost.
  case open(localAddress: String, offset: UInt64)
  /// The replica is trying to connect.
  case connecting
  /// The master has accepted the connection, and the handshake or a resync is in progress.
  case synchronizing
  /// The node is not a replica.
  case promoted
  /// The query failed for this reason.
  case unknown(String)
}
