// SPDX-License-Identifier: Apache-2.0
import Glibc

/// The packages, units and files of the host that is being installed.
struct DebianHost {
  /// An empty snapshot is smaller than this.
  private static let emptyBytesMax = 100

  let programs: Programs
  /// The deployment's servers.
  let hosts: [String]

  func systemctl(_ arguments: String..., units: [String] = []) throws {
    try programs.require(["systemctl", "--quiet"] + arguments + units)
  }

  func isActive(_ unit: String) throws -> Bool { try property("ActiveState", of: unit) == "active" }

  /// Whether the unit's program has failed since `systemctl reset-failed`.
  func hasFailed(_ unit: String) throws -> Bool {
    try property("Result", of: unit) != "success" || property("NRestarts", of: unit) != "0"
  }

  func require(units: [String]) throws {
    for unit in units where try property("LoadState", of: unit) != "loaded" {
      if unit.hasPrefix("redis-"), try property("LoadState", of: "valkey-server") == "loaded" {
        throw SetupError(
          "This host has Valkey's packages, but generated files need Redis' unit \(unit). Install "
            + "Redis' packages, or configure Valkey as in guides/redis-setup.md in the manual.")
      }
      throw SetupError("The unit \(unit) is missing. Install its package first.")
    }
  }

  func require(address: String) throws {
    let own = try programs.require(["hostname", "-I"]).split(whereSeparator: \.isWhitespace)
    guard own.contains(address[...]) else {
      throw SetupError("These files are for the host \(address).")
    }
  }

  func requireNoUntrustedLinks(in paths: some Sequence<String>) throws(SetupError) {
    for path in paths.sorted() { _ = try DirectoryEntry.find(path, followsLink: true) }
  }

  /// Whether a file is absent, or as its package left it.
  func isUnused(_ path: String) throws -> Bool {
    guard FileTree.exists(path) else { return true }
    switch path {
    case Server.sentinel.path:
      // The package's sentinel rewrites its file. At a lost host's address, it even learns the
      // master from the other sentinels.
      let file = ServerFile(text: try FileTree.read(path))
      return file.lines(of: "sentinel auth-pass").isEmpty
        && (["127.0.0.1"] + hosts).contains {
          file.lines(of: "sentinel monitor") == ["sentinel monitor mymaster \($0) 6379 2"]
        }
    case HostBundle().settingsPath:
      return try FileTree.read(path).split(separator: "\n").map { $0.drop { $0 == " " } }
        .allSatisfy { $0.isEmpty || $0.hasPrefix("#") || $0.drop(while: \.isLetter) == ":" }
    default:
      let sum = try withCopy(of: path) { try programs.require(["md5sum", $0]).prefix(32) }
      return try programs.run(["dpkg-query", "-W", "-f", "${Conffiles}\\n", "redis*"]).output
        .contains("\(path) \(sum)")
    }
  }

  /// A new node would discard the keys of the package's Redis.
  func requireNoData() throws {
    let keys = try programs.run(["sh", "-c", "timeout 10 redis-cli INFO keyspace 2>&1"]).output
    let files = try programs.require([
      "find", "\(Server.dataRoot)/", "-type", "f", "-size", "+\(Self.emptyBytesMax)c", "!", "-name",
      "nodes.conf",
    ])
    guard files.isEmpty, !keys.contains("keys=") else {
      throw SetupError(
        "This host's Redis has data. Stop it, and move the contents of \(Server.dataRoot) away.")
    }
  }

  func createDataDirectory(of server: Server) throws {
    guard !FileTree.exists(server.dataDirectory) else { return }
    let owner = try user("redis")
    let isCreated = try DirectoryEntry.with(server.dataDirectory, parentMode: 0o755) {
      parent, name in
      mkdirat(parent, name, 0o750) == 0
        && fchownat(parent, name, owner.pw_uid, owner.pw_gid, AT_SYMLINK_NOFOLLOW) == 0
    }
    guard isCreated == true else { throw FileTree.failure("create", server.dataDirectory) }
  }

  /// Replaces a file, and lets the service that needs it read it.
  func put(_ text: String, at path: String) throws(SetupError) {
    let isForRedis = ["/etc/redis/", Server.dataRoot].contains { path.hasPrefix($0) }
    guard isForRedis || path.hasPrefix("/etc/holdfast/") else {
      return try FileTree.write(
        text, to: path, mode: path.hasPrefix("/etc/systemd/") ? 0o644 : 0o600)
    }
    let user = try user(isForRedis ? "redis" : "holdfastd")
    var owner = stat()
    (owner.st_uid, owner.st_gid) = (isForRedis ? user.pw_uid : 0, user.pw_gid)
    try FileTree.write(text, to: path, mode: 0o640, ownerOf: owner)
  }

  /// Returns the host's file with the changes from `old` to `new`. All three are paths.
  func merge(into path: String, old: String, new: String) throws -> String {
    let (status, text) = try withCopy(of: path) {
      try programs.run(["diff3", "--merge", "--show-overlap", $0, old, new])
    }
    guard status == 0 else {
      throw SetupError(
        "\(path) has edits that conflict with the generated file's. Make them in the generated "
          + "directory, and move this host's file away.")
    }
    return text
  }

  /// The settings in the daemon's or the guard's file, which need not exist.
  func settings(at path: String) throws -> PreviousSettings {
    FileTree.exists(path)
      ? try withCopy(of: path, PreviousSettings.init(file:)) : PreviousSettings()
  }

  /// Calls `body` with the path of a private copy, for readers that would follow any symbolic link.
  private func withCopy<Value>(of path: String, _ body: (String) throws -> Value) throws -> Value {
    let copy = "\(InstallRecord.root)/copy"
    try FileTree.write(FileTree.read(path), to: copy)
    defer { unlink(copy) }
    return try body(copy)
  }

  private func user(_ name: String) throws(SetupError) -> passwd {
    guard let user = getpwnam(name)?.pointee else {
      throw SetupError("The user \(name) is missing. Install its package first.")
    }
    return user
  }

  private func property(_ name: String, of unit: String) throws -> Substring {
    try programs.require(["systemctl", "show", "--value", "--property", name, unit]).dropLast()
  }
}
