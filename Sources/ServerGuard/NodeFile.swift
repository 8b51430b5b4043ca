// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import NIOCore
import RESP
import Settings

/// A node's `redis.conf`, with the files that it includes.
struct NodeFile: Sendable {
  private static let bytesMax = 16 << 20
  private static let filesMax = 256
  private static let defaultTitle = "{title} {listen-addr} {server-mode}"

  let path: String
  /// The arguments of each directive's last occurrence.
  private var directives: [String: [String]] = [:]
  private var directory = "."
  private var fileCount = 0

  init(path: String) throws {
    self.path = path
    try include(path)
    guard directives["sentinel"] == nil else {
      throw GuardError("\(path) configures a sentinel. Name the Redis node's file.")
    }
  }

  subscript(name: String) -> String? { directives[name]?.first.flatMap { $0.isEmpty ? nil : $0 } }

  var isCluster: Bool { self["cluster-enabled"]?.lowercased() == "yes" }

  var isReplica: Bool { directives["replicaof"]?.last.flatMap { Int($0) } != nil }

  /// Redis saves snapshots unless `save ""` turns them off.
  var savesSnapshots: Bool { directives["save"] != [""] }

  /// Resolves a path as Redis does, which changes to `dir` as soon as it reads that directive.
  func inDataDirectory(_ name: String) -> String {
    name.hasPrefix("/") ? name : "\(directory)/\(name)"
  }

  /// Whether Sentinel means this node by an address.
  func isOwn(_ address: NodeAddress) -> Bool {
    let announcedPort = self["replica-announce-port"].flatMap { Int($0) }.flatMap {
      $0 > 0 ? $0 : nil
    }
    let isListening = [self["port"] ?? "6379", self["tls-port"]].contains("\(address.port)")
    let isAnnounced = announcedPort.map { $0 == address.port } ?? isListening
    if isAnnounced, self["replica-announce-ip"] == address.host { return true }
    guard isListening || isAnnounced, let ip = Self.resolve(address.host) else { return false }
    if isAnnounced, self["replica-announce-ip"].flatMap(Self.resolve) == ip { return true }
    let bound = (directives["bind"] ?? ["*"]).map { String($0.drop { $0 == "-" }) }
    return bound.contains {
      ["*", "0.0.0.0", "::", "::*"].contains($0) ? Self.isLocal(ip) : Self.resolve($0) == ip
    }
  }

  /// Whether a name or an IP address belongs to this host.
  static func isLocal(_ host: String) -> Bool {
    guard let ip = resolve(host), let devices = try? System.enumerateDevices() else { return false }
    return ip.hasPrefix("127.") || devices.contains { $0.address?.ipAddress == ip }
  }

  private static func resolve(_ host: String) -> String? {
    try? SocketAddress.makeAddressResolvingHost(host, port: 0).ipAddress
  }

  /// Appends a directive, which overrides earlier ones. `CONFIG REWRITE` removes duplicates.
  func appendReplicaOf(_ master: NodeAddress) throws {
    guard master.host.allSatisfy({ $0.isLetter || $0.isNumber || ".:-_%".contains($0) }) else {
      throw GuardError("The sentinels name a master with the invalid address \(master).")
    }
    try write("\nreplicaof \(master.host) \(master.port)\n", at: nil, adding: "replicaof")
  }

  /// Turns each `replicaof` into a comment. After an appended `replicaof no one`, Redis would still
  /// try to connect.
  func removeReplicaOf() throws {
    for line in try Self.bytes(of: path).split(separator: UInt8(ascii: "\n")) {
      let name = String(decoding: line, as: UTF8.self).split(whereSeparator: \.isWhitespace).first
      guard ["replicaof", "slaveof"].contains(name?.lowercased()) else { continue }
      try write(
        "#" + String(repeating: " ", count: line.count - 1), at: line.startIndex,
        adding: "the master role")
    }
    guard try NodeFile(path: path).isReplica else { return }
    throw GuardError(
      "The sentinels name this node as the master. Remove replicaof from the files that \(path) includes."
    )
  }

  /// Sets or renews the ``GuardMark``.
  func mark(at unixSeconds: UInt32) throws {
    let mark = GuardMark.text(at: unixSeconds)
    let title = self[GuardMark.parameter] ?? Self.defaultTitle
    let bytes = try Self.bytes(of: path)
    if title.contains(GuardMark.prefix), let old = bytes.ranges(of: GuardMark.prefix.utf8).last,
      bytes[old.upperBound...].prefix(GuardMark.digitCount).count(where: { isdigit(CInt($0)) != 0 })
        == GuardMark.digitCount
    {
      return try write(mark, at: old.lowerBound, adding: GuardMark.parameter)
    }
    let escaped = title.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"")
      .replacing("\n", with: "\\n")
    try write(
      "\n\(GuardMark.parameter) \"\(escaped) \(mark)\"\n", at: nil, adding: GuardMark.parameter)
  }

  /// - Parameter offset: Where to overwrite the file; nil to append.
  private func write(_ text: String, at offset: Int?, adding directive: String) throws {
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

  static func lines(of path: String) throws -> [Substring] {
    try bytes(of: path).split(separator: UInt8(ascii: "\n")).map {
      Substring(decoding: $0, as: UTF8.self)
    }
  }

  private static func bytes(of path: String) throws -> [UInt8] {
    do throws(Files.Failure) {
      return try Files.read(path, bytesMax: bytesMax).bytes
    } catch {
      throw GuardError("Cannot read \(path): \(error.reason)")
    }
  }

  private mutating func include(_ file: String) throws {
    fileCount += 1
    guard fileCount <= Self.filesMax else {
      throw GuardError("\(path) includes more than \(Self.filesMax) files. Check it for a cycle.")
    }
    for line in try Self.lines(of: file) where line.first != "#" {
      let words = Self.arguments(of: line)
      guard words.count > 1 else { continue }
      let name = words[0].lowercased()
      switch name {
      case "dir": directory = inDataDirectory(words[1])
      case "include": for match in Self.expand(inDataDirectory(words[1])) { try include(match) }
      default:
        let current = name.hasPrefix("slave") ? "replica\(name.dropFirst(5))" : name
        directives[current] = Array(words.dropFirst())
      }
    }
  }

  private static func expand(_ pattern: String) -> [String] {
    guard pattern.contains(where: { "*?[".contains($0) }) else { return [pattern] }
    var found = glob_t()
    defer { globfree(&found) }
    guard glob(pattern, 0, nil, &found) == 0 else { return [] }
    return (0..<Int(found.gl_pathc)).compactMap { found.gl_pathv[$0].map { String(cString: $0) } }
  }

  /// A line with unbalanced quotes is ignored, because Redis refuses to start with it.
  static func arguments(of line: Substring) -> [String] {
    (Array(line.utf8).withUnsafeBytes(splitInline) ?? []).map {
      String(decoding: $0, as: UTF8.self)
    }
  }
}
