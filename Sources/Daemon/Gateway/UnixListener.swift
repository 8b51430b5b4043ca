// SPDX-License-Identifier: Apache-2.0
#if canImport(Glibc)
  import Glibc
#endif

/// An error that prevents the daemon from listening on a socket.
package struct ListenError: Error, CustomStringConvertible {
  /// The problem and how to fix it.
  package let description: String
}

/// Creates the daemon's listening socket when systemd does not provide one.
package enum UnixListener {
  /// Returns a bound, listening Unix-domain socket with the given mode and group.
  ///
  /// Replaces a stale socket file, but never one that a running process is listening on.
  package static func open(
    path: String, mode: UInt32, group: String?, backlog: Int32
  ) throws(ListenError) -> CInt {
    try removeStale(path, of: "listen.path")
    var address = try makeAddress(path, of: "listen.path")
    let descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    guard descriptor >= 0 else { throw failure("create a socket for", path) }
    // Prevent connections until the mode and group are set.
    let mask = umask(0o777)
    let bound = withSocketAddress(&address) { bind(descriptor, $0, $1) }
    umask(mask)
    guard bound == 0 else {
      defer { close(descriptor) }
      throw failure("bind", path)
    }
    do throws(ListenError) {
      if let group { try setGroup(group, path) }
      guard chmod(path, mode_t(mode)) == 0 else { throw failure("set the mode of", path) }
      guard listen(descriptor, backlog) == 0 else { throw failure("listen on", path) }
    } catch {
      close(descriptor)
      unlink(path)
      throw error
    }
    return descriptor
  }

  private static func makeAddress(
    _ path: String, of setting: String
  ) throws(ListenError) -> sockaddr_un {
    var address = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    let room = MemoryLayout.size(ofValue: address.sun_path) - 1
    guard !path.isEmpty, path.utf8.count <= room else {
      throw ListenError(
        description: "\(setting) \(path) must be 1 to \(room) bytes long: choose a shorter path")
    }
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
    return address
  }

  /// Removes a stale socket file, but never one that a running process is listening on.
  ///
  /// - Parameter setting: The name of the setting that specifies the path, for error messages.
  package static func removeStale(_ path: String, of setting: String) throws(ListenError) {
    var address = try makeAddress(path, of: setting)
    var status = stat()
    guard lstat(path, &status) == 0 else { return }
    guard status.st_mode & S_IFMT == S_IFSOCK else {
      throw ListenError(description: "\(setting) \(path) exists and is not a socket: remove it")
    }
    // Non-blocking, so a full backlog returns EAGAIN instead of blocking. That error also means the
    // socket is in use.
    let kind = SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue
    let probe = socket(AF_UNIX, Int32(kind), 0)
    defer { close(probe) }
    let connected = withSocketAddress(&address) { connect(probe, $0, $1) }
    guard connected != 0, errno == ECONNREFUSED else {
      throw ListenError(
        description: "\(setting) \(path) is in use by another process; stop that process first")
    }
    unlink(path)
  }

  /// Returns the ID of a group given by name or by number, or nil if the name is unknown on this
  /// host. Numbers are accepted because groups often have no names in containers.
  package static func groupID(of name: String) -> gid_t? {
    gid_t(name) ?? getgrnam(name).map { $0.pointee.gr_gid }
  }

  private static func setGroup(_ name: String, _ path: String) throws(ListenError) {
    guard let group = groupID(of: name) else {
      throw ListenError(
        description: "listen.group \(name) does not exist: create it, or choose another group")
    }
    guard chown(path, uid_t.max, group) == 0 else {
      throw failure("set group \(name) on", path)
    }
  }

  private static func withSocketAddress(
    _ address: inout sockaddr_un, _ body: (UnsafePointer<sockaddr>, socklen_t) -> CInt
  ) -> CInt {
    withUnsafePointer(to: &address) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        body($0, socklen_t(MemoryLayout<sockaddr_un>.size))
      }
    }
  }

  private static func failure(_ what: String, _ path: String) -> ListenError {
    ListenError(
      description: "cannot \(what) listen.path \(path): \(String(cString: strerror(errno)))")
  }
}

/// Identifies a Unix-domain socket's file. If the file is removed, new clients cannot connect, and
/// the listener is not notified.
package struct SocketFile: Sendable {
  private let path: String
  private let device: UInt64
  private let inode: UInt64

  /// Identifies the socket file at `path`, or returns nil if there is none.
  package init?(_ path: String) {
    var status = stat()
    guard lstat(path, &status) == 0, status.st_mode & S_IFMT == S_IFSOCK else { return nil }
    self.path = path
    device = UInt64(status.st_dev)
    inode = UInt64(status.st_ino)
  }

  /// Whether the same file still exists at the path.
  package var isThere: Bool {
    guard let now = SocketFile(path) else { return false }
    return now.device == device && now.inode == inode
  }
}
