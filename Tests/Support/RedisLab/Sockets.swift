// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESPBlockingClient

/// The address of a server.
package enum Endpoint: Equatable, Sendable, CustomStringConvertible {
  /// A numeric IPv4 address (or `localhost`) and a port.
  case tcp(String, Int)
  /// The path of a Unix-domain socket.
  case unix(String)

  /// `host:port`, or the path.
  package var description: String {
    switch self {
    case .tcp(let host, let port): "\(host):\(port)"
    case .unix(let path): path
    }
  }
}

/// The socket calls that the lab needs. All descriptors are close-on-exec.
enum Sockets {
  /// Connects and returns a non-blocking descriptor.
  static func connect(_ endpoint: Endpoint, timeoutMilliseconds: Int = 2000) throws -> Int32 {
    let family: Int32
    switch endpoint {
    case .tcp: family = AF_INET
    case .unix: family = AF_UNIX
    }
    let kind = Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue)
    let descriptor = socket(family, kind | Int32(SOCK_NONBLOCK.rawValue), 0)
    guard descriptor >= 0 else { throw LabError.last("socket") }
    do {
      let result = try withAddress(endpoint) { Glibc.connect(descriptor, $0, $1) }
      if result != 0 {
        guard errno == EINPROGRESS else { throw LabError.last("connect \(endpoint)") }
        guard wait(descriptor, for: POLLOUT, milliseconds: timeoutMilliseconds) else {
          throw LabError.timeout("connect \(endpoint)")
        }
        var problem: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &problem, &size)
        guard problem == 0 else {
          throw LabError.system(call: "connect \(endpoint)", errno: problem)
        }
      }
      if family == AF_INET { set(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, 1) }
      return descriptor
    } catch {
      close(descriptor)
      throw error
    }
  }

  /// Returns a non-blocking socket that listens on 127.0.0.1.
  static func listen(port: Int) throws -> Int32 {
    let descriptor = try bind(port: port)
    guard Glibc.listen(descriptor, 1024) == 0 else {
      defer { close(descriptor) }
      throw LabError.last("listen on 127.0.0.1:\(port)")
    }
    return descriptor
  }

  /// Returns a non-blocking socket bound to this port of 127.0.0.1. It does not listen, so other
  /// sockets can still bind to the port.
  /// - Throws: If the address is in use.
  static func bind(port: Int) throws -> Int32 {
    let kind = Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue)
    let descriptor = socket(AF_INET, kind | Int32(SOCK_NONBLOCK.rawValue), 0)
    guard descriptor >= 0 else { throw LabError.last("socket") }
    set(descriptor, SOL_SOCKET, SO_REUSEADDR, 1)
    do {
      let bound = try withAddress(.tcp("127.0.0.1", port)) { Glibc.bind(descriptor, $0, $1) }
      guard bound == 0 else { throw LabError.last("bind 127.0.0.1:\(port)") }
      return descriptor
    } catch {
      close(descriptor)
      throw error
    }
  }

  /// Returns the peer's numeric IPv4 address, or an empty string if it is unavailable.
  static func peerAddress(_ descriptor: Int32) -> String {
    var address = sockaddr_in()
    var size = socklen_t(MemoryLayout<sockaddr_in>.size)
    let result = withUnsafeMutablePointer(to: &address) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        getpeername(descriptor, $0, &size)
      }
    }
    guard result == 0 else { return "" }
    let number = UInt32(bigEndian: address.sin_addr.s_addr)
    return [24, 16, 8, 0].map { "\(number >> $0 & 0xff)" }.joined(separator: ".")
  }

  /// Creates a non-blocking pipe that child processes do not inherit.
  static func makePipe() throws -> (read: Int32, write: Int32) {
    var ends: [Int32] = [-1, -1]
    guard pipe(&ends) == 0 else { throw LabError.last("pipe") }
    for end in ends { makePrivate(end) }
    return (ends[0], ends[1])
  }

  /// Makes a descriptor close-on-exec and non-blocking.
  static func makePrivate(_ descriptor: Int32) {
    _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
    _ = fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | O_NONBLOCK)
  }

  /// Waits for poll(2) events on a descriptor. Returns false on timeout.
  static func wait(_ descriptor: Int32, for events: Int32, milliseconds: Int) -> Bool {
    BlockingConnection.wait(descriptor, for: events, until: .now + .milliseconds(milliseconds))
  }

  static func set(_ descriptor: Int32, _ level: Int32, _ option: Int32, _ value: Int32) {
    var value = value
    setsockopt(descriptor, level, option, &value, socklen_t(MemoryLayout<Int32>.size))
  }

  /// Makes `close` reset the connection and discard unsent data.
  static func lingerZero(_ descriptor: Int32) {
    var value = linger(l_onoff: 1, l_linger: 0)
    setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &value, socklen_t(MemoryLayout<linger>.size))
  }

  private static func withAddress<R>(
    _ endpoint: Endpoint, _ body: (UnsafePointer<sockaddr>, socklen_t) -> R
  ) throws -> R {
    switch endpoint {
    case .tcp(let host, let port):
      var address = sockaddr_in()
      address.sin_family = sa_family_t(AF_INET)
      address.sin_port = in_port_t(truncatingIfNeeded: port).bigEndian
      let numeric = host == "localhost" ? "127.0.0.1" : host
      guard inet_pton(AF_INET, numeric, &address.sin_addr) == 1 else {
        throw LabError.failed("the lab requires a numeric IPv4 address, not \(host)")
      }
      return withUnsafePointer(to: address) { pointer in
        pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
          body($0, socklen_t(MemoryLayout<sockaddr_in>.size))
        }
      }
    case .unix(let path):
      var address = sockaddr_un()
      address.sun_family = sa_family_t(AF_UNIX)
      let bytes = Array(path.utf8)
      let room = MemoryLayout.size(ofValue: address.sun_path) - 1
      guard bytes.count <= room else {
        throw LabError.failed("socket path longer than \(room) bytes: \(path)")
      }
      withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: bytes) }
      return withUnsafePointer(to: address) { pointer in
        pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
          body($0, socklen_t(MemoryLayout<sockaddr_un>.size))
        }
      }
    }
  }
}
