// SPDX-License-Identifier: Apache-2.0
import Glibc

/// A name in an open directory, reached without a symbolic link that a service could have made.
///
/// Redis' user owns `/etc/redis`, so it could use a link to make root read or replace any file.
/// That user can also rename root's links there, so no link in such a directory is trusted. Holding
/// the descriptor prevents a swap after the check.
final class DirectoryEntry {
  private static let serviceUsers = ["redis", "valkey", "holdfastd"]
  private static let linksMax = 40
  /// Includes `O_PATH`, which Glibc does not export. It needs no permission to list a directory.
  private static let traversalFlags = 0o10000000 | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC

  private(set) var directory: Int32 = AT_FDCWD
  private(set) var name = "."
  private var directoryPath = absolutePath("")

  /// The absolute path, without links.
  var path: String { directoryPath + name }

  /// Returns nil and sets `errno` if a parent cannot be opened. Throws for an untrusted link.
  ///
  /// - Parameters:
  ///   - followsLink: Whether to resolve a link at the end of the path too.
  ///   - parentMode: The mode for creating missing parents; nil to create none.
  static func find(_ path: String, followsLink: Bool, parentMode: mode_t? = nil)
    throws(SetupError) -> DirectoryEntry?
  {
    let entry = DirectoryEntry()
    guard entry.enter(path.hasPrefix("/") ? "/" : ".") else { return nil }
    var names = path.split(separator: "/")[...]
    var linkCount = 0
    while let name = names.popFirst().map({ String($0) }) {
      if followsLink || !names.isEmpty, let target = entry.target(ofLink: name) {
        if let user = entry.serviceUser(controlling: name) {
          throw SetupError(
            "\(path) leads through the symbolic link '\(name)', which the user \(user) could have "
              + "made. Replace the link with the real file, or with a bind mount.")
        }
        linkCount += 1
        guard linkCount <= linksMax else { throw SetupError("\(path) has a loop of links.") }
        if target.hasPrefix("/"), !entry.enter("/") { return nil }
        names = (target.split(separator: "/") + Array(names))[...]
      } else if names.isEmpty {
        entry.name = name
      } else {
        if let parentMode, mkdirat(entry.directory, name, parentMode) != 0, errno != EEXIST {
          return nil
        }
        guard entry.enter(name) else { return nil }
      }
    }
    return entry
  }

  /// Returns the result of `body`, or nil as ``find(_:followsLink:parentMode:)`` does. `body` gets
  /// the directory and the name, and must not follow a link.
  static func with<Value>(
    _ path: String, followsLink: Bool = false, parentMode: mode_t? = nil,
    _ body: (Int32, String) -> Value
  ) throws(SetupError) -> Value? {
    let entry = try find(path, followsLink: followsLink, parentMode: parentMode)
    defer { withExtendedLifetime(entry) {} }
    return entry.map { body($0.directory, $0.name) }
  }

  deinit { if directory >= 0 { close(directory) } }

  private func enter(_ name: String) -> Bool {
    let next = openat(directory, name, Self.traversalFlags)
    guard next >= 0 else { return false }
    if directory >= 0 { close(directory) }
    directory = next
    if name != "." { directoryPath = name == "/" ? name : "\(directoryPath)\(name)/" }
    return true
  }

  private func target(ofLink name: String) -> String? {
    var bytes = [UInt8](repeating: 0, count: Int(PATH_MAX))
    let count = readlinkat(directory, name, &bytes, bytes.count)
    return count < 0 ? nil : String(decoding: bytes[..<count], as: UTF8.self)
  }

  /// The service account that owns the entry or can replace it; nil unless this process is root.
  func serviceUser(controlling name: String) -> String? {
    var (parent, entry) = (stat(), stat())
    guard geteuid() == 0, fstat(directory, &parent) == 0 else { return nil }
    fstatat(directory, name, &entry, AT_SYMLINK_NOFOLLOW)
    return Self.serviceUsers.first {
      guard let user = getpwnam($0)?.pointee else { return false }
      return [parent.st_uid, entry.st_uid].contains(user.pw_uid)
        || parent.st_gid == user.pw_gid && parent.st_mode & S_IWGRP != 0
    }
  }
}
