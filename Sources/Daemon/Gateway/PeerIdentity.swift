// SPDX-License-Identifier: Apache-2.0
import CLinux
import Glibc
import Proxy

/// The supplementary groups of the process behind a Unix socket.
enum PeerGroups {
  /// Returns `Peer.unknownGroups` if the kernel does not report them.
  static func read(_ descriptor: CInt) -> [UInt32] {
    let width = MemoryLayout<UInt32>.size
    var size = socklen_t(64 * width)
    // On ERANGE the kernel stores the required size. The list is fixed at connect time.
    for _ in 0..<2 {
      var groups = [UInt32](repeating: 0, count: Int(size) / width)
      if getsockopt(descriptor, SOL_SOCKET, SO_PEERGROUPS, &groups, &size) == 0 {
        return Array(groups.prefix(Int(size) / width))
      }
      guard errno == ERANGE else { break }
    }
    return Peer.unknownGroups
  }
}

/// The process behind a Unix-domain socket, as recorded by the kernel at connect time.
enum PeerCredentials {
  /// Linux's `struct ucred`; see unix(7).
  private struct Raw {
    var pid: Int32 = 0
    var uid: UInt32 = 0
    var gid: UInt32 = 0
  }

  /// Returns nil if the peer is not a local process.
  static func read(_ descriptor: CInt) -> Peer? {
    var raw = Raw()
    var size = socklen_t(MemoryLayout<Raw>.size)
    guard getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, &raw, &size) == 0 else { return nil }
    return Peer(pid: raw.pid, uid: raw.uid, gid: raw.gid)
  }
}
