// SPDX-License-Identifier: Apache-2.0
import Glibc

/// Creates a file that must not exist yet. A failure sets `errno` and leaves no file behind.
///
/// Unlike Foundation's writes, it keeps the file private until it has its final owner and mode.
package func createFile(
  _ path: String, in directory: Int32 = AT_FDCWD, _ bytes: [UInt8], mode: mode_t,
  ownerOf model: stat? = nil
) -> Bool {
  let descriptor = openat(directory, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
  guard descriptor >= 0 else { return false }
  let isWritten = Descriptor.write(bytes, to: descriptor)
  let isOwned = model.map { fchown(descriptor, $0.st_uid, $0.st_gid) == 0 } ?? true
  let isComplete = isWritten && isOwned && fchmod(descriptor, mode) == 0 && fsync(descriptor) == 0
  let code = errno
  close(descriptor)
  if !isComplete { unlinkat(directory, path, 0) }
  errno = code
  return isComplete
}
