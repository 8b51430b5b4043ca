// SPDX-License-Identifier: Apache-2.0
import Foundation

/// A folder of one test's own. All of them are removed when the tests end: processes may still use
/// them after the test.
package struct TestDirectory: Sendable {
  /// Where it is.
  package let path: String

  private static let all: String = {
    var template = Array("/tmp/holdfast-tests-XXXXXX".utf8CString)
    let path = mkdtemp(&template).map { String(cString: $0) } ?? "/tmp/holdfast-tests-\(getpid())"
    atexit { try? FileManager.default.removeItem(atPath: TestDirectory.all) }
    return path
  }()

  /// A new one, empty.
  package init() throws {
    // Short: the path of a socket has 107 bytes.
    path = "\(Self.all)/\(UUID().uuidString.prefix(8))"
    try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
  }

  /// Writes a file as an editor would: the new one takes the old one's place at once. Returns its
  /// path.
  @discardableResult
  package func write(_ name: String, _ text: String, mode: mode_t = 0o600) throws -> String {
    try write(name, bytes: Array(text.utf8), mode: mode)
  }

  /// The same with any bytes.
  @discardableResult
  package func write(_ name: String, bytes: [UInt8], mode: mode_t = 0o600) throws -> String {
    let target = "\(path)/\(name)"
    try Data(bytes).write(to: URL(filePath: "\(target).new"))
    guard chmod("\(target).new", mode) == 0, rename("\(target).new", target) == 0 else {
      throw POSIXError(POSIXErrorCode(rawValue: errno) ?? .EIO)
    }
    return target
  }

  /// What stands in a file; nothing where there is none.
  package func read(_ name: String) -> String {
    (FileManager.default.contents(atPath: "\(path)/\(name)")).map {
      String(decoding: $0, as: UTF8.self)
    } ?? ""
  }
}
