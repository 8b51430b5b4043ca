// SPDX-License-Identifier: Apache-2.0
import Glibc
import Platform

/// A generated file. Only its owner can read it, because most contain passwords.
struct OutputFile {
  /// Relative to the output directory.
  let path: String
  let text: String
  var mode: mode_t = 0o600

  /// Writes all files or none. The directory must be new, so that no credentials are ever replaced.
  static func write(_ files: [OutputFile], toNew directory: String) throws(SetupError) {
    var created: [String] = []
    func failure(_ path: String) -> SetupError {
      let reason = String(cString: strerror(errno))
      let fix =
        errno == ENOENT
        ? "Create its parent directory"
        : "Name a new directory with --output, or change this one with --update"
      for path in created.reversed() { remove(path) }
      return SetupError("Cannot create \(path): \(reason). \(fix).")
    }
    for file in files {
      var path = directory
      for name in file.path.split(separator: "/") {
        if !created.contains(path) {
          guard mkdir(path, 0o700) == 0 else { throw failure(path) }
          created.append(path)
        }
        path += "/\(name)"
      }
      guard createFile(path, Array(file.text.utf8), mode: file.mode) else {
        throw failure(path)
      }
      created.append(path)
    }
  }
}
