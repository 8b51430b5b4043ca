// SPDX-License-Identifier: Apache-2.0
import Glibc

/// A temporary directory that only this user can read. It is removed when the lab exits.
struct TemporaryDirectory: Sendable {
  let path: String

  /// `HOLDFAST_LAB_KEEP=1` keeps the directories, so that their logs can be inspected.
  static let keep = environmentValue("HOLDFAST_LAB_KEEP") == "1"

  /// Creates a directory under `TMPDIR`, or under /tmp if that is unset or contains a space.
  init(_ name: String) throws {
    let base = environmentValue("TMPDIR").flatMap { $0.contains(" ") ? nil : $0 } ?? "/tmp"
    var template = Array("\(base)/holdfast-\(name)-XXXXXX".utf8CString)
    guard mkdtemp(&template) != nil else { throw LabError.last("mkdtemp in \(base)") }
    path = template.withUnsafeBufferPointer { buffer in
      buffer.baseAddress.map { String(cString: $0) } ?? ""
    }
    if !Self.keep { Reaper.shared?.remove(folder: path) }
  }

  /// Removes the directory and its contents.
  func remove() {
    guard !Self.keep, path.contains("/holdfast-") else { return }
    _ = try? ChildProcess.run("/bin/rm", ["rm", "-rf", "--", path])
  }
}

/// Returns the value of an environment variable, or nil if it is unset or empty.
func environmentValue(_ name: String) -> String? {
  guard let value = getenv(name) else { return nil }
  let text = String(cString: value)
  return text.isEmpty ? nil : text
}

/// Writes a file that only this user can read.
func writeFile(_ path: String, _ text: String) throws {
  let file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
  guard file >= 0 else { throw LabError.last("open \(path)") }
  defer { close(file) }
  let bytes = Array(text.utf8)
  guard write(file, bytes, bytes.count) == bytes.count else { throw LabError.last("write \(path)") }
}

/// Returns a file's text, up to about `limit` bytes, or nil if it cannot be opened.
func readFile(_ path: String, limit: Int = 1 << 20) -> String? {
  let file = open(path, O_RDONLY | O_CLOEXEC)
  guard file >= 0 else { return nil }
  defer { close(file) }
  var content: [UInt8] = []
  var chunk = [UInt8](repeating: 0, count: 65_536)
  while content.count < limit {
    let count = read(file, &chunk, chunk.count)
    guard count > 0 else { break }
    content += chunk[..<count]
  }
  return String(decoding: content, as: UTF8.self)
}
