// SPDX-License-Identifier: Apache-2.0
import Glibc
import Systemd

/// Answers the clients that have activated the socket on a host without settings, such as a Redis
/// host. A connection that stayed in the backlog would make systemd start the daemon forever.
enum UnconfiguredHost {
  /// "Not configured" in the LSB. The units treat it as a success, and wait for the next client.
  static let exitStatus: Int32 = 6

  /// systemd closes a socket that starts its service more than ten times a second.
  private static let answeringTime = Duration.milliseconds(250)
  private static let clientsMax = 512
  private static let reply =
    "-NOMASTER holdfastd is not configured on this host. If this is a Redis host, use an app host "
    + "instead, or run 'holdfast guard check'. To serve apps here, run 'holdfast init'.\r\n"

  /// Returns false if no client is waiting. The connections close when the process exits.
  static func rejectWaitingClients() -> Bool {
    var listeners = ((try? SocketActivation.sockets())?.listeners ?? []).map {
      pollfd(fd: $0.descriptor, events: Int16(POLLIN), revents: 0)
    }
    let deadline = ContinuousClock.now + answeringTime
    var count = 0
    repeat {
      while count < clientsMax, poll(&listeners, nfds_t(listeners.count), 0) > 0,
        let listener = listeners.first(where: { $0.revents != 0 })
      {
        _ = send(accept(listener.fd, nil, nil), reply, reply.utf8.count, Int32(MSG_NOSIGNAL))
        count += 1
      }
      guard count > 0 else { return false }
      usleep(10_000)
    } while .now < deadline
    // Otherwise the unit would count as failed.
    Notify.ready(status: "not configured")
    return true
  }
}
