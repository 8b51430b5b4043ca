// SPDX-License-Identifier: Apache-2.0
import Glibc

/// A lock for all guards of a host. It is an abstract socket, because sandboxed units share no
/// writable directory.
struct HostLock {
  private let descriptor: Int32

  /// Returns nil if the lock stays taken. Any local user can take it, so callers continue anyway.
  init?(timeout: Duration) async throws {
    let deadline = ContinuousClock.now + timeout
    let descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    guard descriptor >= 0 else { return nil }
    while !Self.bind(descriptor) {
      guard .now < deadline else {
        close(descriptor)
        return nil
      }
      try await Task.sleep(for: Servers.pollInterval)
    }
    self.descriptor = descriptor
  }

  func release() { close(descriptor) }

  private static func bind(_ descriptor: Int32) -> Bool {
    var address = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: "\0holdfast-guard".utf8) }
    return withUnsafePointer(to: address) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        Glibc.bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size)) == 0
      }
    }
  }
}
