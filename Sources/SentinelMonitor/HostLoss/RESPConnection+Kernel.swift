// SPDX-License-Identifier: Apache-2.0

import Failover
import Glibc
import NIOCore
import NIOPosix

/// Observes the peer's kernel, whether or not its process is running.
extension RESPConnection {
  /// Linux would repeat the SYN after this time, but a later attempt has done that by then.
  private static let probeTimeoutMilliseconds: Int64 = 900

  /// Returns nil if the connection is closed.
  func socketState(replyCount: Int) async -> Heartbeat.Socket? {
    guard channel.isActive, let socket = channel as? any SocketOptionProvider,
      let info = try? await socket.getTCPInfo().get()
    else { return nil }
    return Heartbeat.Socket(
      millisecondsSinceAcknowledgment: Int64(info.tcpi_last_ack_recv),
      roundTripMilliseconds: Int64(info.tcpi_rtt / 1000),
      retransmissionCount: info.tcpi_total_retrans, replyCount: replyCount)
  }

  /// Opens and closes another TCP connection to the peer, and calls `onAnswer` if the peer accepts
  /// or resets it.
  func probePeer(onAnswer: @escaping @Sendable () -> Void) {
    guard let peer = channel.remoteAddress else { return }
    ClientBootstrap(group: channel.eventLoop)
      .connectTimeout(.milliseconds(Self.probeTimeoutMilliseconds))
      .connect(to: peer)
      .whenComplete { result in
        switch result {
        case .success(let probe):
          probe.close(promise: nil)
          onAnswer()
        case .failure(let error):
          if [ECONNREFUSED, ECONNRESET].contains((error as? IOError)?.errnoCode) { onAnswer() }
        }
      }
  }
}
