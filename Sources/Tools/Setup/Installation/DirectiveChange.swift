// SPDX-License-Identifier: Apache-2.0
import RESP
import Doctor

/// A directive that has changed in a generated file since the last installation. Only these are
/// applied, so a server's file keeps its role, epochs and quorum, and the operator's other edits.
struct DirectiveChange {
  /// The servers, the guard and the daemons maintain these.
  private static let stateKeys = [
    "replicaof", "slaveof", "sentinel monitor", "proc-title-template",
  ]
  /// With another value, a node could start without its data.
  private static let dataKeys = [
    "dir", "dbfilename", "appendonly", "appenddirname", "appendfilename", "cluster-enabled",
    "cluster-config-file",
  ]
  /// `CONFIG SET` does not know these.
  private static let startupKeys = ["include", "loadmodule", "rename-command"]

  let key: String
  /// Empty if the directive was removed.
  private let lines: [String]
  /// Set if the change keeps all of a user's earlier rules. The user is then updated instead of
  /// replaced, so that grants made on the host stay.
  private var addition: (user: String, passwords: [String], rules: [String])?

  static func between(_ old: ServerFile, _ new: ServerFile) throws(SetupError) -> [DirectiveChange]
  {
    let keys = (new.keys + old.keys).withoutDuplicates.filter {
      !stateKeys.contains($0) && old.lines(of: $0) != new.lines(of: $0)
    }
    if let key = keys.first(where: { dataKeys.contains($0) }) {
      throw SetupError("A node could lose its data if '\(key)' changes. Restore the earlier value.")
    }
    let changes = keys.map { key in
      var change = DirectiveChange(key: key, lines: new.lines(of: key))
      let before = old.arguments(of: key).filter { !ServerFile.isPassword($0) }
      let after = new.arguments(of: key).filter { !ServerFile.isPassword($0) }
      let passwords = new.arguments(of: key).filter(ServerFile.isPassword)
      if let user = change.user, !before.isEmpty, !passwords.isEmpty, after.starts(with: before) {
        change.addition = (user, passwords, Array(after.dropFirst(before.count)))
      }
      return change
    }
    // Other hosts judge a node's passwords by those of `admin`, so that user changes last.
    let admin = Manifest.Account.admin.user
    return changes.filter { $0.user != admin } + changes.filter { $0.user == admin }
  }

  private var user: String? { key.hasPrefix("user ") ? splitDirective(key).last : nil }

  /// The command for a running node; nil if the node must restart.
  var command: [String]? {
    let words = lines.map(splitDirective)
    guard let last = words.last, let name = last.first, !Self.startupKeys.contains(key) else {
      return nil
    }
    if let addition {
      return ["ACL", "SETUSER", addition.user, "resetpass"] + addition.passwords + addition.rules
    }
    if let user { return ["ACL", "SETUSER", user, "reset"] + last.dropFirst(2) }
    var values = Array(last.dropFirst())
    if key == "save" {
      // These lines add up, and `save ""` discards the earlier ones.
      values = words.reduce([]) { $1.last == "" ? [] : $0 + $1.dropFirst() }
    }
    return ["CONFIG", "SET", name, values.joined(separator: " ")]
  }

  /// Edits the file of a stopped server.
  func apply(to file: inout ServerFile) {
    guard let addition, !file.lines(of: key).isEmpty else { return file.replace(key, with: lines) }
    file.update(user: addition.user, passwords: addition.passwords, adding: addition.rules)
  }
}
