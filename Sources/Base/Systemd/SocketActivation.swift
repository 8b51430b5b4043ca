// SPDX-License-Identifier: Apache-2.0

import CSystemd
import Glibc

/// A listening socket that the service manager opened.
package struct ActivatedSocket: Sendable, Equatable {
  /// Close-on-exec; the receiver closes it.
  package let descriptor: CInt
  /// `FileDescriptorName=` of the socket unit, by default the unit's name.
  package let name: String
}

/// An error for an activated socket that cannot be used.
package struct SocketActivationError: Error, Sendable, Equatable, CustomStringConvertible {
  /// Names the socket, the problem and the fix.
  package let description: String
}

/// Sockets handed over by systemd.
package enum SocketActivation {
  /// Returns the listening sockets in the unit's order, and the client connections that the old
  /// process handed over. Both are empty if systemd passed no descriptors.
  ///
  /// Call this once, at the very start. It unsets the `LISTEN_*` variables so that child processes
  /// do not claim the sockets, and no other thread may read the environment meanwhile.
  ///
  /// Throws a ``SocketActivationError`` if any other descriptor is not a listening stream socket.
  package static func sockets() throws(SocketActivationError) -> (
    listeners: [ActivatedSocket], connections: [StoredConnection]
  ) {
    var names: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>?
    let count = sd_listen_fds_with_names(1, &names)
    guard count >= 0 else {
      throw SocketActivationError(
        description: "socket activation: LISTEN_FDS is unusable: \(text(ofError: -count))")
    }
    defer { free(names) }
    var (sockets, connections): ([ActivatedSocket], [CInt]) = ([], [])
    var file: CInt?
    for index in 0..<Int(count) {
      defer { free(names?[index]) }
      let name = names?[index].map { String(cString: $0) } ?? "unknown"
      let descriptor = CInt(index) + 3
      switch name {
      case DescriptorStore.connectionName: connections.append(descriptor)
      case DescriptorStore.fileName: file = descriptor
      default: sockets.append(try checked(descriptor: descriptor, name: name))
      }
    }
    return (sockets, DescriptorStore.read(file, connections))
  }

  static func checked(
    descriptor: CInt, name: String
  ) throws(SocketActivationError) -> ActivatedSocket {
    let isStream = sd_is_socket(descriptor, AF_UNSPEC, CInt(SOCK_STREAM.rawValue), 1)
    let families = [AF_UNIX, AF_INET, AF_INET6]
    let isKnown = families.contains { sd_is_socket(descriptor, $0, 0, -1) > 0 }
    guard isStream > 0, isKnown else {
      let reason = isStream < 0 ? " (\(text(ofError: -isStream)))" : ""
      throw SocketActivationError(
        description: "socket activation: descriptor \(descriptor) (\(name)) is not a listening "
          + "stream socket\(reason); give the socket unit ListenStream= and Accept=no")
    }
    guard fcntl(descriptor, F_SETFD, FD_CLOEXEC) == 0 else {
      throw SocketActivationError(
        description:
          "socket activation: descriptor \(descriptor) (\(name)): \(text(ofError: errno))"
      )
    }
    return ActivatedSocket(descriptor: descriptor, name: name)
  }

  private static func text(ofError code: CInt) -> String {
    strerror(code).map { String(cString: $0) } ?? "error \(code)"
  }
}
