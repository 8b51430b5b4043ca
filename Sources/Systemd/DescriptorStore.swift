// SPDX-License-Identifier: Apache-2.0

import CLinux
import CSystemd
import Glibc
import RESP
import Synchronization

/// Client connections that the service manager keeps during a restart (`FileDescriptorStoreMax=`,
/// systemd.service(5)). The new process receives them with its listening sockets.
///
/// Their state is stored in an in-memory file, which is kept too. Descriptor names would expose it
/// in the new process' environment.
package final class DescriptorStore: Sendable {
  /// How many connections the manager keeps; 0: none.
  ///
  /// systemd sets the variable from version 254 on, our unit for older ones. systemd compares each
  /// connection with all others, so more than a thousand would take it long.
  package static var countMax: Int {
    guard getenv("NOTIFY_SOCKET") != nil, let value = getenv("FDSTORE") else { return 0 }
    // One place is the file's.
    return min(max(1, Int(String(cString: value)) ?? 1), 1024) - 1
  }

  static let connectionName = "holdfast-client"
  static let fileName = "holdfast-clients"

  /// The most descriptors of one message: Linux takes 253 (`SCM_MAX_FD`).
  private static let messageMax = 200

  private let kept = Mutex<[KeptConnection]>([])

  /// A store without connections.
  package init() {}

  /// Keeps a connection for ``send()``, which closes it here.
  ///
  /// - Parameter state: The connection's state, for the new process.
  package func add(_ descriptor: CInt, state: RESPValue) {
    kept.withLock { $0.append(KeptConnection(descriptor: descriptor, state: state)) }
  }

  /// Gives all connections to the service manager, and returns how many. May wait for it, for at
  /// most two seconds.
  package func send() -> Int {
    let connections = kept.withLock { kept in
      defer { kept = [] }
      return kept
    }
    guard !connections.isEmpty else { return 0 }
    defer { for connection in connections { close(connection.descriptor) } }
    guard let file = Self.write(connections) else { return 0 }
    Self.store([file], name: Self.fileName)
    close(file)
    for begin in stride(from: 0, to: connections.count, by: Self.messageMax) {
      let some = connections[begin..<min(begin + Self.messageMax, connections.count)]
      Self.store(some.map(\.descriptor), name: Self.connectionName)
    }
    // A message of a process that has ended is not accepted.
    _ = sd_notify_barrier(0, 2_000_000)
    return connections.count
  }

  private static func store(_ descriptors: [CInt], name: String) {
    _ = sd_pid_notify_with_fds(
      0, 0, "FDSTORE=1\nFDNAME=\(name)", descriptors, UInt32(descriptors.count))
  }

  /// Has the service manager close its copies. While it has them, a client does not see that its
  /// connection is closed.
  package static func forget() {
    for name in [fileName, connectionName] { _ = sd_notify(0, "FDSTOREREMOVE=1\nFDNAME=\(name)") }
  }

  // MARK: The file

  /// Nil where there is no memory for it.
  static func write(_ connections: [KeptConnection]) -> CInt? {
    var bytes: [UInt8] = []
    let entries = connections.map { connection in
      RESPValue.array([.integer(cookie(of: connection.descriptor)), connection.state])
    }
    bytes.write(.array(entries), .three)
    let file = holdfast_open_memory(fileName)
    guard file >= 0 else { return nil }
    guard pwrite(file, bytes, bytes.count, 0) == bytes.count else {
      close(file)
      return nil
    }
    return file
  }

  /// The connections among `descriptors` that a file tells of. The others are closed.
  static func read(_ file: CInt?, _ descriptors: [CInt]) -> [KeptConnection] {
    var states: [Int64: RESPValue] = [:]
    if let file {
      for entry in contents(of: file)?.elements ?? [] {
        guard let pair = entry.elements, pair.count == 2, let cookie = pair[0].integerValue else {
          continue
        }
        states[cookie] = pair[1]
      }
      close(file)
    }
    return descriptors.compactMap { descriptor in
      guard let state = states[cookie(of: descriptor)] else {
        close(descriptor)
        return nil
      }
      return KeptConnection(descriptor: descriptor, state: state)
    }
  }

  private static func contents(of file: CInt) -> RESPValue? {
    let size = lseek(file, 0, SEEK_END)
    guard size > 0, size <= ScanLimits().frameBytesMax else { return nil }
    var bytes = [UInt8](repeating: 0, count: Int(size))
    guard pread(file, &bytes, bytes.count, 0) == bytes.count else { return nil }
    return bytes.withUnsafeBytes { RESPValue(reply: $0) }
  }

  /// The kernel's name for a socket, the same in each process that has it.
  private static func cookie(of descriptor: CInt) -> Int64 {
    var cookie: Int64 = 0
    var size = socklen_t(MemoryLayout<Int64>.size)
    return getsockopt(descriptor, SOL_SOCKET, SO_COOKIE, &cookie, &size) == 0 ? cookie : -1
  }
}

/// A client's connection that the process before has left.
package struct KeptConnection: Sendable, Equatable {
  /// Close-on-exec; the receiver closes it.
  package let descriptor: CInt
  /// What the process before has told of it.
  package let state: RESPValue
}
