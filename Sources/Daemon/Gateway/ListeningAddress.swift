// SPDX-License-Identifier: Apache-2.0
import CLinux
import Glibc
import NIOCore

/// The address of a listening socket, as reported by the kernel.
package enum ListeningAddress: Sendable, Equatable, CustomStringConvertible {
  /// A Unix-domain socket at this path.
  case path(String)
  /// An abstract or unnamed Unix-domain socket, which has no file and therefore no permissions.
  case withoutFile
  /// A numeric address and a port.
  case tcp(host: String, port: Int)
  /// Anything else.
  case unknown

  /// Reads the address of a bound socket.
  package init(of descriptor: CInt) {
    var storage = sockaddr_storage()
    var size = socklen_t(MemoryLayout<sockaddr_storage>.size)
    let code = withUnsafeMutablePointer(to: &storage) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { getsockname(descriptor, $0, &size) }
    }
    self = code == 0 ? Self.read(storage, Int(size)) : .unknown
  }

  private static func read(_ storage: sockaddr_storage, _ size: Int) -> ListeningAddress {
    withUnsafeBytes(of: storage) { bytes in
      switch CInt(storage.ss_family) {
      case AF_UNIX:
        // Abstract sockets (leading null byte) and unnamed sockets have no file; see unix(7).
        let name = bytes[MemoryLayout<sa_family_t>.size..<min(size, bytes.count)]
        guard let first = name.first, first != 0 else { return .withoutFile }
        return .path(String(decoding: name.prefix { $0 != 0 }, as: UTF8.self))
      case AF_INET:
        return tcp(SocketAddress(bytes.loadUnaligned(as: sockaddr_in.self)))
      case AF_INET6:
        return tcp(SocketAddress(bytes.loadUnaligned(as: sockaddr_in6.self)))
      default: return .unknown
      }
    }
  }

  private static func tcp(_ address: SocketAddress) -> ListeningAddress {
    guard let host = address.ipAddress, let port = address.port else { return .unknown }
    return .tcp(host: host, port: port)
  }

  var isUnix: Bool {
    switch self {
    case .path, .withoutFile: true
    case .tcp, .unknown: false
    }
  }

  /// The address in the format used by the configuration.
  package var description: String {
    switch self {
    case .path(let path): path
    case .withoutFile: "a Unix-domain socket without a file"
    case .tcp(let host, let port): host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
    case .unknown: "an unknown address"
    }
  }
}

/// The sockets passed in by the service manager, grouped by listener type. The type determines how
/// clients authenticate: treating a TCP socket as a Unix-domain socket would let anyone in.
package struct HandedOverSockets: Sendable {
  /// Unix-domain sockets, whose file permissions control who can connect.
  package var unix: [CInt] = []
  /// The TCP listener's socket, if any.
  package var tcp: CInt?

  /// Classifies the sockets. Throws a ``ListenError`` if one is neither a Unix-domain socket with a
  /// file nor the configured TCP listener.
  ///
  /// - Parameter listener: The configured TCP listener, or nil if there is none.
  package init(
    _ sockets: [(name: String, descriptor: CInt)], listener: TCPListener?
  ) throws(ListenError) {
    for (name, descriptor) in sockets {
      let address = ListeningAddress(of: descriptor)
      switch address {
      case .path: unix.append(descriptor)
      case .tcp where listener?.isAt(address) == true && tcp == nil: tcp = descriptor
      case .tcp:
        throw ListenError(
          description: "socket activation: \(name) listens on \(address), but tcp.address "
            + (listener.map { "is \($0.host):\($0.port)" } ?? "is not set")
            + ", so its clients would need no password. Remove that ListenStream=, or set "
            + "tcp.address to the same loopback address and set tcp.passwordFile")
      case .withoutFile, .unknown:
        throw ListenError(
          description: "socket activation: \(name) is \(address), so any local user could "
            + "connect; set ListenStream= to a path")
      }
    }
  }
}

extension TCPListener {
  func isAt(_ address: ListeningAddress) -> Bool {
    guard case .tcp(let host, let port) = address, let own = resolved else { return false }
    return own.ipAddress == host && own.port == port
  }

  /// The address to listen on, or nil if the host is neither `localhost` nor a numeric address.
  var resolved: SocketAddress? {
    try? SocketAddress(ipAddress: host == "localhost" ? "127.0.0.1" : host, port: port)
  }
}
