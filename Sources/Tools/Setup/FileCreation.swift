// SPDX-License-Identifier: Apache-2.0
import Glibc

/// Creates a file that must not exist yet. A failure sets `errno` and leaves no file behind.
package func createFile(
  _ path: String, in directory: Int32 = AT_FDCWD, _ bytes: [UInt8], mode: mode_t,
  ownerOf model: stat? = nil
)
  -> Bool
{
  let descriptor = openat(directory, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
  guard descriptor >= 0 else { return false }
  var rest = bytes[...]
  while !rest.isEmpty {
    let count = rest.withUnsafeBytes { write(descriptor, $0.baseAddress, $0.count) }
    guard count > 0 else { break }
    rest = rest.dropFirst(count)
  }
  let isOwned = model.map { fchown(descriptor, $0.st_uid, $0.st_gid) == 0 } ?? true
  let isComplete =
    rest.isEmpty && isOwned && fchmod(descriptor, mode) == 0 && fsync(descriptor) == 0
  let code = errno
  close(descriptor)
  if !isComplete { unlinkat(directory, path, 0) }
  errno = code
  return isComplete
}
