// SPDX-License-Identifier: Apache-2.0
import Glibc

/// The directory for state that outlives the process. Only one daemon can hold it at a time,
/// because two would overwrite each other's files.
final class StateDirectory: Sendable {
  /// Why the directory cannot be used.
  enum Problem: Error, Equatable {
    /// Another process holds the lock. `pid` is nil if its process ID cannot be read.
    case inUse(pid: Int?)
    /// Any other failure, with a human-readable reason.
    case unusable(String)
  }

  let path: String
  private let lock: CInt

  /// Locks the directory until this object is deallocated or the process exits.
  init(_ path: String) throws(Problem) {
    let name = "\(path)/lock"
    let lock = open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
    guard lock >= 0 else {
      throw .unusable("cannot open \(name): \(String(cString: strerror(errno)))")
    }
    guard flock(lock, LOCK_EX | LOCK_NB) == 0 else {
      let code = errno
      defer { close(lock) }
      guard code == EWOULDBLOCK else {
        throw .unusable("cannot lock \(name): \(String(cString: strerror(code)))")
      }
      throw .inUse(pid: Self.holder(lock))
    }
    // Record the pid so that a second daemon can include it in its error message.
    let pid = "\(getpid())\n"
    _ = ftruncate(lock, 0)
    _ = pwrite(lock, pid, pid.utf8.count, 0)
    self.path = path
    self.lock = lock
  }

  deinit { close(lock) }

  private static func holder(_ lock: CInt) -> Int? {
    var text = [UInt8](repeating: 0, count: 20)
    let count = pread(lock, &text, text.count, 0)
    guard count > 0 else { return nil }
    return Int(String(decoding: text[..<count].prefix { $0 != 0x0a }, as: UTF8.self))
  }
}
