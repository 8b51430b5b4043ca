// SPDX-License-Identifier: Apache-2.0

import Failover
import Glibc
import NIOCore
import NIOPosix

// Observes a peer's kernel, whether or not its process is running.

extension RESPConnection {
  /// Nil if the connection is closed.
  var tcpInfo: tcp_info? {
    get async {
      guard channel.isActive, let socket = channel as? any SocketOptionProvider else { return nil }
      return try? await socket.getTCPInfo().get()
    }
  }

  /// Returns nil if the connection is closed.
  func socketState(replyCount: Int = 0) async -> Heartbeat.Socket? {
    guard let info = await tcpInfo else { return nil }
    return Heartbeat.Socket(
      millisecondsSinceAcknowledgment: Int64(info.tcpi_last_ack_recv),
      roundTripMilliseconds: Int64(info.tcpi_rtt / 1000),
      retransmissionCount: info.tcpi_total_retrans, replyCount: replyCount)
  }
}

/// Opens and closes a TCP connection, to find out whether a kernel answers.
enum ConnectionProbe {
  /// Linux would repeat the SYN after this time, but a later attempt has done that by then.
  private static let timeoutMilliseconds: Int64 = 900

  /// `onResult` is not called after a timeout or a local error.
  static func start(
    to peer: SocketAddress, on loop: any EventLoop,
    onResult: @escaping @Sendable (Heartbeat.ConnectionResult) -> Void
  ) {
    let bootstrap = ClientBootstrap(group: loop).connectTimeout(.milliseconds(timeoutMilliseconds))
    bootstrap.connect(to: peer).whenComplete { result in
      switch result {
      case .success(let channel):
        channel.close(promise: nil)
        onResult(.accepted)
      case .failure(let error):
        let code = (error as? IOError)?.errnoCode
        if code == ECONNREFUSED || code == ECONNRESET { onResult(.refused) }
        if code == EHOSTUNREACH || code == ENETUNREACH { onResult(.unreachable) }
      }
    }
  }
}
