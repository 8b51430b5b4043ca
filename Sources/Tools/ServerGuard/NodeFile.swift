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
  /// Redis splits a single argument of these directives again (`MULTI_ARG_CONFIG`).
  private static let listDirectives: Set<String> = ["bind", "replicaof", "save"]

  let path: String
  /// The arguments of each directive's last occurrence.
  private var directives: [String: [String]] = [:]
  private var directory = "."
  /// This file and those that it includes.
  private(set) var paths: [String] = []

  init(path: String) throws {
    self.path = path
    try include(path)
    guard directives["sentinel"] == nil else {
      throw GuardError("\(path) configures a sentinel. Name the Redis node's file.")
    }
  }

  subscript(name: String) -> String? { directives[name]?.first.flatMap { $0.isEmpty ? nil : $0 } }

  var isCluster: Bool { self["cluster-enabled"]?.lowercased() == "yes" }

  /// The address in `replicaof`.
  var master: NodeAddress? {
    guard let host = self["replicaof"],
      let port = directives["replicaof"]?.last.flatMap({ UInt16($0) })
    else { return nil }
    return NodeAddress(host: host, port: Int(port))
  }

  var isReplica: Bool { master != nil }

  func follows(_ address: NodeAddress) -> Bool {
    guard let master, master.port == address.port else { return false }
    return master == address || Self.resolve(master.host) == Self.resolve(address.host) ?? ""
  }

  var wasGuarded: Bool { self[GuardMark.parameter]?.contains(GuardMark.prefix) == true }

  var ports: [(number: Int, usesTLS: Bool)] {
    [(self["port"] ?? "6379", false), (self["tls-port"] ?? "0", true)]
      .map { (Int(UInt16($0) ?? 0), $1) }.filter { $0.number > 0 }
  }

  var port: Int { ports.first?.number ?? 0 }

  /// The addresses in `bind`. Redis starts without an optional one.
  var boundHosts: [(host: String, isOptional: Bool)] {
    (directives["bind"] ?? ["*", "-::*"]).map { word in
      let host = String(word.drop { $0 == "-" })
      return (["*": "0.0.0.0", "::*": "::"][host] ?? host, word.hasPrefix("-"))
    }
  }

  var isAppendOnly: Bool { self["appendonly"]?.lowercased() == "yes" }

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
    let isListening = ports.contains { $0.number == address.port }
    let isAnnounced = announcedPort.map { $0 == address.port } ?? isListening
    if isAnnounced, self["replica-announce-ip"] == address.host { return true }
    guard isListening || isAnnounced, let ip = Self.resolve(address.host) else { return false }
    if isAnnounced, self["replica-announce-ip"].flatMap(Self.resolve) == ip { return true }
    return boundHosts.map(\.host).contains {
      ["0.0.0.0", "::"].contains($0) ? Self.isLocal(ip) : Self.resolve($0) == ip
    }
  }

  /// The IP addresses at which this host may reach the node.
  func localEndpoints(usesTLS: Bool) -> [SocketAddress] {
    guard let port = ports.first(where: { $0.usesTLS == usesTLS })?.number else { return [] }
    let loopback: [String: String] = ["0.0.0.0": "127.0.0.1", "::": "::1"]
    let bound: [SocketAddress] = boundHosts.compactMap {
      try? SocketAddress(ipAddress: loopback[$0.host] ?? $0.host, port: port)
    }
    guard bound.isEmpty, let devices = try? System.enumerateDevices() else { return bound }
    // `bind` lists only host names, so try the address of every interface.
    return devices.compactMap {
      try? SocketAddress(ipAddress: $0.address?.ipAddress ?? "", port: port)
    }
  }

  /// Whether a name or an IP address belongs to this host.
  static func isLocal(_ host: String) -> Bool {
    guard let ip = resolve(host), let devices = try? System.enumerateDevices() else { return false }
    return ip.hasPrefix("127.") || devices.contains { $0.address?.ipAddress == ip }
  }

  /// The resolver rejects even an IP address if the host has no address of that family yet.
  static func address(of host: String, port: Int) throws -> SocketAddress {
    try (try? SocketAddress(ipAddress: host, port: port))
      ?? SocketAddress.makeAddressResolvingHost(host, port: port)
  }

  private static func resolve(_ host: String) -> String? {
    try? address(of: host, port: 0).ipAddress
  }

  static func lines(of path: String) throws -> [Substring] {
    try bytes(of: path).split(separator: UInt8(ascii: "\n")).map {
      Substring(decoding: $0, as: UTF8.self)
    }
  }

  static func bytes(of path: String) throws -> [UInt8] {
    do throws(Files.Failure) {
      return try Files.read(path, bytesMax: bytesMax).bytes
    } catch {
      throw GuardError("Cannot read \(path): \(error.reason)")
    }
  }

  private mutating func include(_ file: String) throws {
    paths.append(file)
    guard paths.count <= Self.filesMax else {
      throw GuardError("\(path) includes more than \(Self.filesMax) files. Check it for a cycle.")
    }
    for line in try Self.lines(of: file) where line.first != "#" {
      let words = splitDirective(line)
      guard words.count > 1 else { continue }
      let name = words[0].lowercased()
      switch name {
      case "dir": directory = inDataDirectory(words[1])
      case "include": for match in Self.expand(inDataDirectory(words[1])) { try include(match) }
      default:
        let current = name.hasPrefix("slave") ? "replica\(name.dropFirst(5))" : name
        let isQuotedList =
          Self.listDirectives.contains(current) && words.count == 2 && !words[1].isEmpty
        directives[current] = isQuotedList ? splitDirective(words[1]) : Array(words.dropFirst())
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
}
