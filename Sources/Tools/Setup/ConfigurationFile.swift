// SPDX-License-Identifier: Apache-2.0
import Glibc
import Platform
import Settings

/// Writes a configuration file atomically, and never loses the previous one.
struct ConfigurationFile {
  private static let backupsMax = 100

  /// The file to write, with symbolic links resolved so that a link stays a link.
  let path: String
  private let mayReplace: Bool

  /// Throws if the file could not be written, so that this is known before any network check.
  init(_ given: String, mayReplace: Bool) throws(SetupError) {
    path = try DirectoryEntry.find(given, followsLink: true)?.path ?? absolutePath(given)
    self.mayReplace = mayReplace
    guard access(directory, W_OK | X_OK) == 0 else { throw failure(errno) }
    _ = try existing()
  }

  private var directory: String { String(path[...(path.lastIndex(of: "/") ?? path.startIndex)]) }

  /// Installs the text if `validate` accepts a temporary copy of it. Returns the path of the
  /// previous file's backup, if there was a previous file.
  func write(_ text: String, validate: (String) -> SetupError?) throws(SetupError) -> String? {
    // Checked again, because the network checks took time.
    let previous = try existing()
    let temporary = "\(path).\(UInt32.random(in: 0...UInt32.max)).tmp"
    try create(temporary, Array(text.utf8), like: previous)
    defer { unlink(temporary) }
    if let error = validate(temporary) { throw error }
    guard let previous else {
      // Unlike rename, link fails if someone else has created the file meanwhile.
      if link(temporary, path) == 0 { return nil }
      guard errno == EPERM || errno == ENOTSUP, rename(temporary, path) == 0 else {
        throw failure(errno)
      }
      return nil
    }
    let backup = try backUp(previous)
    guard rename(temporary, path) == 0 else {
      let code = errno
      unlink(backup)
      throw failure(code)
    }
    return backup
  }

  /// The status of the file that will be replaced. Throws if it must not be replaced.
  private func existing() throws(SetupError) -> stat? {
    var status = stat()
    guard lstat(path, &status) == 0 else {
      guard errno == ENOENT else { throw failure(errno) }
      return nil
    }
    guard status.st_mode & S_IFMT == S_IFREG else {
      throw SetupError("\(path) is not a regular file. Name a file with --output.")
    }
    guard mayReplace || Draft.isBlank(file: path) else {
      throw SetupError(
        "\(path) already exists. Use --force to update it (a backup is kept), or choose another "
          + "file with --output.")
    }
    return status
  }

  /// Even a file that sets nothing is kept: its comments may be a disabled configuration.
  private func backUp(_ previous: stat) throws(SetupError) -> String {
    let names = (1...Self.backupsMax).map { path + ($0 == 1 ? ".bak" : ".bak.\($0)") }
    var status = stat()
    guard let backup = names.first(where: { lstat($0, &status) != 0 }) else {
      throw SetupError("Cannot back up \(path). Delete some of its \(Self.backupsMax) backups.")
    }
    let bytes: [UInt8]
    do throws(Files.Failure) {
      bytes = try Files.read(path, followsLink: false, bytesMax: 16 << 20).bytes
    } catch {
      throw SetupError("Cannot back up \(path): \(error.reason).")
    }
    try create(backup, bytes, like: previous)
    return backup
  }

  /// Creates a file with the owner and mode of `model`. Without a model the file is world-readable
  /// whatever the umask: it contains no secret, and the daemon runs as another user.
  private func create(_ name: String, _ bytes: [UInt8], like model: stat?) throws(SetupError) {
    let mode = model.map { $0.st_mode & 0o7777 } ?? 0o644
    guard createFile(name, bytes, mode: mode, ownerOf: model) else { throw failure(errno) }
  }

  private func failure(_ code: Int32) -> SetupError {
    let trial = "'--output holdfastd.yaml --listen /tmp/holdfast.sock'"
    let advice =
      switch code {
      case EACCES, EPERM: " Use sudo or, to try Holdfast without root, add \(trial)."
      case ENOENT: " Create the directory \(directory) or, to try Holdfast, add \(trial)."
      default: ""
      }
    return SetupError("Cannot write \(path): \(String(cString: strerror(code))).\(advice)")
  }
}
