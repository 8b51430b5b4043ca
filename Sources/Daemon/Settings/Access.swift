// SPDX-License-Identifier: Apache-2.0
import Proxy
import Sessions

extension Settings {
  /// Access control on the Unix socket.
  package struct Access: Sendable, Equatable {
    /// The group whose members may use `HOLDFAST.*`, in addition to root and the daemon's user.
    package var adminGroup: String? = "holdfast-admin"
    /// Restrictions for other clients. The first rule that matches a client's user or group
    /// applies.
    package var rules: [AccessRule] = []
  }
}

/// What the clients of some users or groups may do, as
/// `uid=33 allow=read+session keys=cart: connections=100`.
package struct AccessRule: Sendable, Equatable {
  /// The rule as it was written; errors quote it.
  package let text: String
  /// Names or numbers of users.
  package private(set) var users: [String] = []
  /// Names or numbers of groups.
  package private(set) var groups: [String] = []
  /// Kinds of commands that are allowed; by default all but `admin`.
  package private(set) var kinds: [AccessPolicy.Kind] = [.read, .write, .session]
  /// Further commands that are allowed, in upper case.
  package private(set) var commands: [String] = []
  /// Prefixes that keys must have; empty: any key.
  package private(set) var keys: [String] = []
  /// Databases; empty: all.
  package private(set) var databases: [Int] = []
  /// Session namespaces, with `-` for the unnamed one; empty: all.
  package private(set) var namespaces: [String] = []
  /// Maximum connections; `nil` for the global limit.
  package private(set) var connections: Int?
  /// Unanswered requests of one connection; `nil` for the global limit.
  package private(set) var requests: Int?
  /// Bytes of one connection's unanswered requests; `nil` for the global limit.
  package private(set) var bytes: Int?

  /// Parses a rule; returns `nil` if it is invalid.
  package init?(_ text: String) {
    self.text = text
    for word in text.split(whereSeparator: \.isWhitespace) {
      guard let equals = word.firstIndex(of: "=") else { return nil }
      let values = word[word.index(after: equals)...].split(separator: "+").map(String.init)
      guard !values.isEmpty, parseField(String(word[..<equals]), values) else { return nil }
    }
    guard !users.isEmpty || !groups.isEmpty else { return nil }
  }

  private mutating func parseField(_ name: String, _ values: [String]) -> Bool {
    switch name {
    case "uid": users += values
    case "gid": groups += values
    case "allow":
      kinds = values.compactMap { AccessPolicy.Kind(rawValue: $0.lowercased()) }
      return kinds.count == values.count
    case "commands": commands = values.map { $0.uppercased() }
    case "keys": keys = values
    case "databases":
      databases = values.compactMap { Int($0) }
      return databases.count == values.count && databases.allSatisfy { 0...1_000_000 ~= $0 }
    case "namespaces":
      namespaces = values
      return values.allSatisfy { $0 == Namespace.unnamed.text || Namespace($0.utf8) != nil }
    case "connections": return parseLimit(values, into: \.connections)
    case "requests": return parseLimit(values, into: \.requests)
    case "bytes": return parseLimit(values, into: \.bytes, Bytes.parse)
    default: return false
    }
    return true
  }

  private mutating func parseLimit(
    _ values: [String], into path: WritableKeyPath<Self, Int?>,
    _ parse: (String) -> Int? = { Int($0) }
  ) -> Bool {
    guard values.count == 1, let number = parse(values[0]), 1...1 << 40 ~= number else {
      return false
    }
    self[keyPath: path] = number
    return true
  }
}
