// SPDX-License-Identifier: Apache-2.0
import Glibc
import Platform
import Wording

extension DataFiles {
  private var keptDirectory: String { node.inDataDirectory("holdfast-kept-\(node.port)") }

  /// Describes the kept files for the operator; nil if there are none.
  var keptNote: String? {
    guard let time = Self.modified(keptDirectory) else { return nil }
    let bytes = Self.byteCount(
      of: Directory.names(in: keptDirectory).map { "\(keptDirectory)/\($0)" })
    let age = duration(milliseconds: max(0, HostClock.wallMilliseconds - time))
    return
      "\(keptDirectory) holds \(size(bytes: Int64(bytes))) of old data, kept \(age) ago. It can "
      + "include sessions and keys that were deleted since. Delete it unless you need to recover "
      + "writes; see guides/guard.md."
  }

  /// Makes hard links to the files, which a full resync leaves intact, and returns their directory.
  /// They replace the previous generation.
  func keep() throws -> String {
    let directory = keptDirectory
    let staging = directory + ".new"
    func failure(_ reason: String = String(cString: strerror(errno))) -> GuardError {
      Self.remove(staging)
      return GuardError("Cannot keep the data files in \(directory): \(reason).")
    }
    var disk = statvfs()
    guard statvfs(node.inDataDirectory("."), &disk) == 0 else { throw failure() }
    // Redis needs room for the master's snapshot, a new append-only file and its next rewrite.
    guard Double(disk.f_bavail) * Double(disk.f_frsize) >= 3 * Double(byteCount) else {
      throw failure("the disk would be too full")
    }
    Self.remove(staging)
    guard mkdir(staging, 0o700) == 0 else { throw failure() }
    for path in pathsWorthKeeping {
      let name = path.split(separator: "/").last ?? ""
      guard link(path, "\(staging)/\(name)") == 0 || errno == ENOENT else { throw failure() }
    }
    Self.remove(directory)
    guard rename(staging, directory) == 0 else { throw failure() }
    return directory
  }

  /// Removes a directory of files, without following a symbolic link.
  private static func remove(_ directory: String) {
    let descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
    guard descriptor >= 0, let entries = fdopendir(descriptor) else { return }
    defer { closedir(entries) }
    while let entry = readdir(entries), let name = entry.pointer(to: \.d_name) {
      unlinkat(descriptor, UnsafeRawPointer(name).assumingMemoryBound(to: CChar.self), 0)
    }
    rmdir(directory)
  }
}
