// SPDX-License-Identifier: Apache-2.0
import Glibc
import NIOCore

/// Creates the listening socket for clients that cannot use a Unix-domain socket.
enum LoopbackListener {
  /// Returns a bound, listening TCP socket.
  static func open(_ listener: TCPListener, backlog: Int32) throws(ListenError) -> CInt {
    let name = "tcp.address \(listener.host):\(listener.port)"
    guard let address = listener.resolved else {
      throw ListenError(description: "\(name) is not a loopback address; use 127.0.0.1")
    }
    func failure(_ what: String) -> ListenError {
      ListenError(description: "cannot \(what) \(name): \(String(cString: strerror(errno)))")
    }
    let descriptor = socket(
      CInt(address.protocol.rawValue), CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    guard descriptor >= 0 else { throw failure("create a socket for") }
    var isOn: CInt = 1
    setsockopt(
      descriptor, SOL_SOCKET, SO_REUSEADDR, &isOn, socklen_t(MemoryLayout<CInt>.size))
    // Accepted sockets inherit this option; see tcp(7).
    setsockopt(
      descriptor, CInt(IPPROTO_TCP), TCP_NODELAY, &isOn, socklen_t(MemoryLayout<CInt>.size))
    let bound = address.withSockAddr { bind(descriptor, $0, socklen_t($1)) }
    guard bound == 0, listen(descriptor, backlog) == 0 else {
      defer { close(descriptor) }
      throw failure("listen on")
    }
    return descriptor
  }
}
