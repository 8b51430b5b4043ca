// SPDX-License-Identifier: Apache-2.0
import Failover
import Settings

/// Addresses as Redis clients' settings have them: lists, URLs and their options. Errors never
/// quote the text, which may contain a password.
struct ConnectionString {
  struct Seed: Equatable {
    let host: String
    var port: Int?
  }

  private(set) var seeds: [Seed] = []
  /// The topology that a scheme names.
  private(set) var isSentinel = false
  private(set) var isCluster = false
  private(set) var hasScheme = false
  private(set) var master: String?
  private(set) var database: Int?
  private(set) var usesTLS: Bool?
  /// In a `redis+sentinel` URL, even a number is the master's name.
  private var isMasterFirst = false

  init(_ text: String) throws(SetupError) {
    guard !text.contains("@") else { throw Self.unsupportedOption }
    for word in text.split(whereSeparator: { $0.isWhitespace || ",;?&\"'()".contains($0) }) {
      let parts = Self.withoutListBrackets(word).split(
        separator: "#", maxSplits: 1, omittingEmptySubsequences: false)
      if parts.count == 2 { try Self.set(&master, String(parts[1]), "masters") }
      if parts[0].contains("=") {
        try read(option: parts[0])
      } else if let port = UInt16(parts[0]), port > 0, let last = seeds.last, last.port == nil {
        // Python's clients take pairs of a host and a port.
        seeds[seeds.count - 1].port = Int(port)
      } else if !parts[0].isEmpty {
        try read(address: parts[0])
      }
    }
    guard !seeds.isEmpty, !(isSentinel && isCluster) else { throw Self.invalid }
    if let master, Draft.settings(key: "sentinel.master", value: master) == nil {
      throw Self.invalid
    }
  }

  private mutating func read(address word: Substring) throws(SetupError) {
    var rest = word
    if let separator = word.firstRange(of: "://") {
      try read(scheme: word[..<separator.lowerBound].lowercased())
      rest = word[separator.upperBound...]
    }
    let host = String(rest.prefix { $0 != "/" })
    let path = rest.dropFirst(host.count).split(separator: "/")
    guard let address = Draft.address(host, defaultPort: 1), path.count <= 2 else {
      throw Self.invalid
    }
    let hasPort = address == Draft.address(host, defaultPort: 2)
    seeds.append(Seed(host: address.host, port: hasPort ? address.port : nil))
    for (index, segment) in path.enumerated() {
      if index == 0, isMasterFirst || path.count == 2 || Int(segment) == nil {
        guard isMasterFirst || !segment.contains(":") else { throw Self.invalid }
        try Self.set(&master, String(segment), "masters")
      } else {
        try read(database: segment)
      }
    }
  }

  private mutating func read(scheme: String) throws(SetupError) {
    let parts = scheme.split { $0 == "+" || $0 == "-" }
    let secure: [Substring] = ["rediss", "valkeys", "tls"]
    let known = secure + ["redis", "valkey", "tcp", "sentinel", "cluster"]
    guard !parts.isEmpty, parts.allSatisfy({ known.contains($0) }) else { throw Self.invalid }
    hasScheme = true
    isMasterFirst = scheme.hasSuffix("+sentinel")
    if parts.contains("sentinel") { isSentinel = true }
    if parts.contains("cluster") { isCluster = true }
    try Self.set(&usesTLS, parts.contains { secure.contains($0) }, "TLS settings")
  }

  private mutating func read(option: Substring) throws(SetupError) {
    let name = option.prefix { $0 != "=" }
    let value = option.dropFirst(name.count + 1)
    switch name.lowercased() {
    case "servicename", "sentinelmasterid", "master_name":
      try Self.set(&master, String(value), "masters")
    case "db", "database", "defaultdatabase": try read(database: value)
    default: throw Self.unsupportedOption
    }
  }

  private mutating func read(database text: Substring) throws(SetupError) {
    guard let number = Int(text), Draft.settings(key: "redis.database", value: "\(number)") != nil
    else { throw Self.invalid }
    try Self.set(&database, number, "databases")
  }

  private static func set<Value: Equatable>(
    _ field: inout Value?, _ value: Value, _ plural: String
  ) throws(SetupError) {
    guard field == nil || field == value else {
      throw SetupError("The addresses name different \(plural). Use the same one in all of them.")
    }
    field = value
  }

  /// Removes the brackets of a list, but not those of an IPv6 address.
  private static func withoutListBrackets(_ word: Substring) -> Substring {
    let opened = word.count { $0 == "[" } - word.count { $0 == "]" }
    if opened > 0, word.first == "[" { return word.dropFirst() }
    if opened < 0, word.last == "]" { return word.dropLast() }
    let isList =
      word.first == "[" && word.last == "]" && Draft.address(String(word), defaultPort: 1) == nil
    return isList ? word.dropFirst().dropLast() : word
  }

  private static let unsupportedOption = SetupError(
    "The address must not contain a user name, a password, or options other than the master's "
      + "name and the database. Put the password in a file and pass --redis-password-file or "
      + "--sentinel-password-file. For TLS, pass --tls.")

  private static let invalid = SetupError(
    "The address is not valid. Use host:port for each sentinel or cluster node, "
      + "redis+sentinel://host:port,host:port/master, or redis://host:port for a single Redis.")
}
