// SPDX-License-Identifier: Apache-2.0
import Glibc
import Platform
import Settings

/// Reads and replaces the text files of a generated directory or a host.
enum FileTree {
  private static let bytesMax = 1 << 20

  static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

  static func read(_ path: String) throws(SetupError) -> String {
    guard let entry = try DirectoryEntry.find(path, followsLink: true) else {
      throw failure("read", path)
    }
    defer { withExtendedLifetime(entry) {} }
    let bytes: [UInt8]
    do throws(Files.Failure) {
      bytes = try Files.read(
        entry.name, in: entry.directory, followsLink: false, bytesMax: bytesMax
      ).bytes
    } catch {
      throw SetupError("Cannot read \(path): \(error.reason).")
    }
    guard let text = String(validating: bytes, as: UTF8.self) else {
      throw SetupError("\(path) is not UTF-8 text. Convert it, or move it away.")
    }
    return text
  }

  /// The files below a directory, except hidden ones. Each path begins with a slash.
  static func paths(in directory: String) -> [String] {
    Directory.names(in: directory).filter { !$0.hasPrefix(".") }.flatMap { name -> [String] in
      let path = "\(directory)/\(name)"
      return isDirectory(path) ? paths(in: path).map { "/\(name)\($0)" } : ["/\(name)"]
    }
  }

  /// Creates or atomically replaces a file. Missing directories are private if the file is.
  static func write(_ text: String, to path: String, mode: mode_t = 0o600, ownerOf: stat? = nil)
    throws(SetupError)
  {
    let parentMode: mode_t = mode & 0o077 == 0 ? 0o700 : 0o755
    let isWritten = try DirectoryEntry.with(path, parentMode: parentMode) { directory, name in
      let temporary = ".holdfast-new"
      unlinkat(directory, temporary, 0)
      guard createFile(temporary, in: directory, Array(text.utf8), mode: mode, ownerOf: ownerOf),
        renameat(directory, temporary, directory, name) == 0
      else { return false }
      // Callers rely on the order of their writes, even after a power cut.
      let descriptor = openat(directory, ".", O_RDONLY | O_CLOEXEC)
      fsync(descriptor)
      close(descriptor)
      return true
    }
    guard isWritten == true else { throw failure("write", path) }
  }

  /// Removes a file or a whole directory, if it exists.
  static func remove(_ path: String) throws(SetupError) {
    if isDirectory(path) { for name in Directory.names(in: path) { try remove("\(path)/\(name)") } }
    let isRemoved = try DirectoryEntry.with(path) { directory, name in
      unlinkat(directory, name, 0) == 0
        || errno == EISDIR && unlinkat(directory, name, AT_REMOVEDIR) == 0
    }
    guard isRemoved == true || errno == ENOENT else { throw failure("remove", path) }
  }

  /// Returns a descriptor that excludes other processes until ``unlock(_:)``.
  static func lock(_ directory: String) throws(SetupError) -> Int32 {
    let descriptor = open(directory, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { throw failure("open", directory) }
    guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
      close(descriptor)
      throw SetupError("Another command is using \(directory). Wait until it has finished.")
    }
    return descriptor
  }

  /// Closing is not enough while a program that is being started has a copy of the descriptor.
  static func unlock(_ descriptor: Int32) {
    flock(descriptor, LOCK_UN)
    close(descriptor)
  }

  static func failure(_ action: String, _ path: String) -> SetupError {
    let reason = String(cString: strerror(errno))
    return SetupError("Cannot \(action) \(path): \(reason).")
  }

  private static func isDirectory(_ path: String) -> Bool {
    var status = stat()
    return lstat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFDIR
  }
}
