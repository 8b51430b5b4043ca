// SPDX-License-Identifier: Apache-2.0
import Glibc
import Platform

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
    return Descriptor.read(descriptor, bytesMax: bytesMax).bytes
  }

  /// Replaces the file's contents with the concatenation of `parts`.
  func replace(with parts: [[UInt8]]) throws(Failure) {
    let draft = path + ".new"
    // A crash may have left one behind.
    unlink(draft)
    guard createFile(draft, parts.flatMap { $0 }, mode: 0o600) else {
      throw Self.failure("create", draft)
    }
    guard rename(draft, path) == 0 else { throw Self.failure("replace", path) }
  }

  /// Adds to an existing file, and returns whether that succeeded. A crash can leave a partial
  /// write.
  func append(_ bytes: [UInt8]) -> Bool {
    let descriptor = open(path, O_WRONLY | O_APPEND | O_CLOEXEC)
    guard descriptor >= 0 else { return false }
    defer { close(descriptor) }
    return Descriptor.write(bytes, to: descriptor) && fsync(descriptor) == 0
  }

  private static func failure(_ what: String, _ path: String) -> Failure {
    Failure(reason: "cannot \(what) \(path): \(String(cString: strerror(errno)))")
  }
}
