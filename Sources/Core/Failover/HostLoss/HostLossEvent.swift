// SPDX-License-Identifier: Apache-2.0

/// An observation about a master's host.
package enum HostLossEvent: Sendable, Equatable {
  /// This master's kernel is silent. Repeated while the silence lasts.
  case silent(NodeAddress, HostSilence)
  case silenceEnded(NodeAddress)
  /// The round-trip time is the kernel's, so it leaves out this process's own delays.
  case replicaAnswered(LinkQuery, ReplicationLink, roundTripMilliseconds: Int64? = 0)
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
  /// Whether the master closed the connection first, as when its container is killed. Only new
  /// connections are tried then, which a busy master may drop too.
  var isConnectionClosed = false
  /// Whether the network reports the host as unreachable.
  var isUnreachable = false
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
  /// The replica is waiting for the master to accept its connection.
  case connecting
  /// Its last attempt has failed. The master is unreachable, or has rejected the handshake.
  case failed
  /// The master has accepted the connection, and the handshake or a resync is in progress.
  case synchronizing
  /// The node is not a replica.
  case promoted
  /// The query failed for this reason.
  case unknown(String)
}
