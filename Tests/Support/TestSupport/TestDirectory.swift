// SPDX-License-Identifier: Apache-2.0
import Foundation

/// A temporary directory for one test. All of them are removed only when the test process exits,
/// because child processes may still use them after their test.
package struct TestDirectory: Sendable {
  package let path: String

  private static let all: String = {
    var template = Array("/tmp/holdfast-tests-XXXXXX".utf8CString)
    let path = mkdtemp(&template).map { String(cString: $0) } ?? "/tmp/holdfast-tests-\(getpid())"
    atexit { try? FileManager.default.removeItem(atPath: TestDirectory.all) }
    return path
  }()

  /// Creates an empty directory.
  package init() throws {
    // Keep the name short, because a Unix socket's path is limited to 107 bytes.
    path = "\(Self.all)/\(UUID().uuidString.prefix(8))"
    try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
  }

  /// Writes a file and atomically replaces any old one, as an editor would. Returns its path.
  @discardableResult
  package func write(_ name: String, _ text: String, mode: mode_t = 0o600) throws -> String {
    try write(name, bytes: Array(text.utf8), mode: mode)
  }

  /// Like ``write(_:_:mode:)``, for binary contents.
  @discardableResult
  package func write(_ name: String, bytes: [UInt8], mode: mode_t = 0o600) throws -> String {
    let target = "\(path)/\(name)"
    try Data(bytes).write(to: URL(filePath: "\(target).new"))
    guard chmod("\(target).new", mode) == 0, rename("\(target).new", target) == 0 else {
      throw POSIXError(POSIXErrorCode(rawValue: errno) ?? .EIO)
    }
    return target
  }

  /// Returns a file's text, or an empty string if the file does not exist.
  package func read(_ name: String) -> String {
    (FileManager.default.contents(atPath: "\(path)/\(name)")).map {
      String(decoding: $0, as: UTF8.self)
    } ?? ""
  }
}
