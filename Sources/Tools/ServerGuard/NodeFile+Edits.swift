// SPDX-License-Identifier: Apache-2.0
import RESP
import Failover
import Glibc

extension NodeFile {
  /// A suffix of the process title that tells other guards to promote this replica.
  static let successorMark = " holdfast-successor"
  private static let defaultTitle = "{title} {listen-addr} {server-mode}"

  /// Appends a directive, which overrides earlier ones. `CONFIG REWRITE` removes duplicates.
  func appendReplicaOf(_ master: NodeAddress) throws {
    guard master.host.allSatisfy({ $0.isLetter || $0.isNumber || ".:-_%".contains($0) }) else {
      throw GuardError("The sentinels name a master with the invalid address \(master).")
    }
    try write("\nreplicaof \(master.host) \(master.port)\n", to: path, at: nil, adding: "replicaof")
  }

  /// Turns each `replicaof` into a comment. After an appended `replicaof no one`, Redis would still
  /// try to connect.
  func removeReplicaOf() throws {
    for file in paths {
      for line in try Self.bytes(of: file).split(separator: UInt8(ascii: "\n")) {
        guard Self.isReplicaOf(Substring(decoding: line, as: UTF8.self)) else { continue }
        try write(
          "#" + String(repeating: " ", count: line.count - 1), to: file, at: line.startIndex,
          adding: "the master role")
      }
    }
  }

  static func isReplicaOf(_ line: Substring) -> Bool {
    ["replicaof", "slaveof"].contains(splitDirective(line).first?.lowercased())
  }

  /// Sets or renews the `GuardMark`.
  func mark(at unixSeconds: UInt32, isSuccessor: Bool = false) throws {
    let mark = GuardMark.text(at: unixSeconds)
    let title = self[GuardMark.parameter] ?? Self.defaultTitle
    let bytes = try Self.bytes(of: path)
    if wasGuarded, title.contains(Self.successorMark) == isSuccessor,
      let old = bytes.ranges(of: GuardMark.prefix.utf8).last,
      bytes[old.upperBound...].prefix(GuardMark.digitCount).count(where: { isdigit(CInt($0)) != 0 })
        == GuardMark.digitCount
    {
      return try write(mark, to: path, at: old.lowerBound, adding: GuardMark.parameter)
    }
    let original = title[
      ..<(title.firstRange(of: " " + GuardMark.prefix)?.lowerBound ?? title.endIndex)]
    let marks = isSuccessor ? mark + Self.successorMark : mark
    let escaped = original.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"")
      .replacing("\n", with: "\\n")
    try write(
      "\n\(GuardMark.parameter) \"\(escaped) \(marks)\"\n", to: path, at: nil,
      adding: GuardMark.parameter)
  }

  /// - Parameter offset: Where to overwrite the file; nil to append.
  private func write(_ text: String, to path: String, at offset: Int?, adding directive: String)
    throws
  {
    func failure(_ code: Int32) -> GuardError {
      GuardError("Cannot add \(directive) to \(path): \(String(cString: strerror(code))).")
    }
    let descriptor = open(path, O_WRONLY | O_CLOEXEC | (offset == nil ? O_APPEND : 0))
    guard descriptor >= 0 else { throw failure(errno) }
    defer { close(descriptor) }
    let size = lseek(descriptor, 0, SEEK_END)
    let count = pwrite(descriptor, text, text.utf8.count, offset ?? size)
    guard count != text.utf8.count else { return }
    let error = failure(count < 0 ? errno : ENOSPC)
    // Redis would reject half a line.
    _ = ftruncate(descriptor, size)
    throw error
  }
}
