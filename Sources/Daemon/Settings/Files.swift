// SPDX-License-Identifier: Apache-2.0

import Glibc
import Platform

/// Reads small files. Foundation's readers have no size limit, and always follow links.
package enum Files {
  /// Metadata that changes when a file does.
  package struct Stamp: Sendable, Equatable {
    let device: UInt64
    let inode: UInt64
    let size: Int64
    let seconds: Int
    let nanoseconds: Int
    /// With a new mode or owner the daemon may be able to read the file.
    let mode: UInt32
    let user: UInt32
    let group: UInt32

    init(_ status: stat) {
      device = UInt64(status.st_dev)
      inode = UInt64(status.st_ino)
      size = Int64(status.st_size)
      seconds = status.st_mtim.tv_sec
      nanoseconds = status.st_mtim.tv_nsec
      mode = status.st_mode
      user = status.st_uid
      group = status.st_gid
    }
  }

  /// Why a file cannot be read.
  package struct Failure: Error {
    package let reason: String

    init(_ reason: String) { self.reason = reason }

    init(errno code: CInt) { self.reason = strerror(code).map { String(cString: $0) } ?? "\(code)" }
  }

  static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

  static func stamp(_ path: String) throws(Failure) -> Stamp {
    var status = stat()
    guard stat(path, &status) == 0 else { throw Failure(errno: errno) }
    return Stamp(status)
  }

  /// A regular file's bytes, and its state before they were read.
  package static func read(
    _ path: String, in directory: Int32 = AT_FDCWD, followsLink: Bool = true, bytesMax: Int
  ) throws(Failure) -> (bytes: [UInt8], stamp: Stamp) {
    // A FIFO without a writer must not block the start.
    let flags = O_RDONLY | O_CLOEXEC | O_NONBLOCK | (followsLink ? 0 : O_NOFOLLOW)
    let descriptor = openat(directory, path, flags)
    guard descriptor >= 0 else { throw Failure(errno: errno) }
    defer { close(descriptor) }
    var status = stat()
    guard fstat(descriptor, &status) == 0 else { throw Failure(errno: errno) }
    guard status.st_mode & S_IFMT == S_IFREG else { throw Failure("Not a regular file") }
    let (bytes, error) = Descriptor.read(descriptor, bytesMax: bytesMax + 1)
    if let error { throw Failure(errno: error) }
    guard bytes.count <= bytesMax else { throw Failure("File is larger than \(bytesMax) bytes") }
    return (bytes, Stamp(status))
  }
}
