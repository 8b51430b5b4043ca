// SPDX-License-Identifier: Apache-2.0

import CLinux
import CSystemd
import Glibc
import RESP
import Synchronization

/// Client connections that the service manager holds during a restart (`FileDescriptorStoreMax=`,
/// systemd.service(5)). The new process receives them along with its listening sockets.
///
/// Their state goes into an in-memory file, which is stored too. Encoding it in the descriptor
/// names would expose it in the new process's environment.
package final class DescriptorStore: Sendable {
  /// How many connections the service manager can hold; 0 if it has no descriptor store.
  ///
  /// systemd 254 and later set `FDSTORE`, and our unit sets it for older versions. The count is
  /// capped because systemd compares each descriptor with all the others, which is slow beyond
  /// about a thousand.
  package static var countMax: Int {
    guard getenv("NOTIFY_SOCKET") != nil, let value = getenv("FDSTORE") else { return 0 }
    // One entry is reserved for the state file.
    return min(max(1, Int(String(cString: value)) ?? 1), 1024) - 1
  }

  static let connectionName = "holdfast-client"
  static let fileName = "holdfast-clients"

  /// The maximum number of descriptors per message. Linux allows 253 (`SCM_MAX_FD`).
  private static let messageMax = 200

  private let kept = Mutex<[StoredConnection]>([])

  package init() {}

  /// Queues a connection for ``send()``, which closes this process's descriptor.
  ///
  /// - Parameter state: The connection's state, for the new process.
  package func add(_ descriptor: CInt, state: RESPValue) {
    kept.withLock { $0.append(StoredConnection(descriptor: descriptor, state: state)) }
  }

  /// Passes all connections to the service manager and returns their number. Waits up to two
  /// seconds for the service manager to process them.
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
    // systemd ignores messages from a process that has already exited.
    _ = sd_notify_barrier(0, 2_000_000)
    return connections.count
  }

  private static func store(_ descriptors: [CInt], name: String) {
    _ = sd_pid_notify_with_fds(
      0, 0, "FDSTORE=1\nFDNAME=\(name)", descriptors, UInt32(descriptors.count))
  }

  /// Tells the service manager to close its copies of the descriptors. While a copy is open, a
  /// client does not notice that the daemon has closed its connection.
  package static func forget() {
    for name in [fileName, connectionName] { _ = sd_notify(0, "FDSTOREREMOVE=1\nFDNAME=\(name)") }
  }

  // MARK: State file

  /// Writes the connections' state to an in-memory file and returns its descriptor; nil on failure.
  static func write(_ connections: [StoredConnection]) -> CInt? {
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

  /// Returns the descriptors whose state is recorded in `file`. Closes the others, and the file.
  static func read(_ file: CInt?, _ descriptors: [CInt]) -> [StoredConnection] {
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
      return StoredConnection(descriptor: descriptor, state: state)
    }
  }

  private static func contents(of file: CInt) -> RESPValue? {
    let size = lseek(file, 0, SEEK_END)
    guard size > 0, size <= ScanLimits().frameBytesMax else { return nil }
    var bytes = [UInt8](repeating: 0, count: Int(size))
    guard pread(file, &bytes, bytes.count, 0) == bytes.count else { return nil }
    return bytes.withUnsafeBytes { RESPValue(reply: $0) }
  }

  /// The kernel's identifier for a socket, which is the same in every process that holds it.
  private static func cookie(of descriptor: CInt) -> Int64 {
    var cookie: Int64 = 0
    var size = socklen_t(MemoryLayout<Int64>.size)
    return getsockopt(descriptor, SOL_SOCKET, SO_COOKIE, &cookie, &size) == 0 ? cookie : -1
  }
}

/// A client connection that the old process handed over.
package struct StoredConnection: Sendable, Equatable {
  /// The client's socket, with close-on-exec set. The caller must close it.
  package let descriptor: CInt
  /// The connection's state, as the old process saved it.
  package let state: RESPValue
}
