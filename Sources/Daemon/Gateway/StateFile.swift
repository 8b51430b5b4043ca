// SPDX-License-Identifier: Apache-2.0
import Glibc

/// A file in the state directory, readable only by the daemon's user. It is replaced atomically, so
/// a crash leaves either the old or the new contents.
struct StateFile: Sendable {
  /// A human-readable reason why the file could not be replaced.
  struct Failure: Error, Equatable { let reason: String }

  let path: String

  /// Returns up to `bytesMax` bytes from the start of the file, or nil if it cannot be opened.
  func read(bytesMax: Int) -> [UInt8]? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { return nil }
    defer { close(descriptor) }
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 64 << 10)
    while bytes.count < bytesMax {
      let count = chunk.withUnsafeMutableBytes { Glibc.read(descriptor, $0.baseAddress, $0.count) }
      guard count > 0 else { break }
      bytes += chunk.prefix(count)
    }
    return Array(bytes.prefix(bytesMax))
  }

  /// Replaces the file's contents with the concatenation of `parts`.
  func replace(with parts: [[UInt8]]) throws(Failure) {
    let draft = path + ".new"
    let descriptor = open(draft, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw Self.failure("create", draft) }
    // The umask must not change the mode.
    fchmod(descriptor, 0o600)
    for bytes in parts where !Self.write(bytes, to: descriptor) {
      defer { close(descriptor) }
      throw Self.failure("write", draft)
    }
    let isSynced = fsync(descriptor) == 0
    guard close(descriptor) == 0, isSynced else { throw Self.failure("write", draft) }
    guard rename(draft, path) == 0 else { throw Self.failure("replace", path) }
  }

  /// Adds to an existing file, and returns whether that succeeded. A crash can leave a partial
  /// write.
  func append(_ bytes: [UInt8]) -> Bool {
    let descriptor = open(path, O_WRONLY | O_APPEND | O_CLOEXEC)
    guard descriptor >= 0 else { return false }
    defer { close(descriptor) }
    return Self.write(bytes, to: descriptor) && fsync(descriptor) == 0
  }

  private static func write(_ bytes: [UInt8], to descriptor: CInt) -> Bool {
    var rest = bytes[...]
    while !rest.isEmpty {
      let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
      if count < 0, errno == EINTR { continue }
      guard count > 0 else { return false }
      rest = rest.dropFirst(count)
    }
    return true
  }

  private static func failure(_ what: String, _ path: String) -> Failure {
    Failure(reason: "cannot \(what) \(path): \(String(cString: strerror(errno)))")
  }
}
