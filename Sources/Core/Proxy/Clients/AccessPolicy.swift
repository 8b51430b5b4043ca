// SPDX-License-Identifier: Apache-2.0

/// Access rules by the user and groups of a client's process.
package struct AccessPolicy: Sendable, Equatable {
  /// Kinds of commands.
  package enum Kind: String, Sendable, CaseIterable {
    /// Changes nothing.
    case read
    /// Changes data, or is unknown.
    case write
    /// `SESSION.*`.
    case session
    /// `HOLDFAST.*`, except for the commands that every client may send.
    case admin
  }

  /// What the clients of some users or groups may do.
  package struct Rule: Sendable, Equatable {
    /// The rule's original text, for error messages.
    package var text: String
    /// The users that it applies to.
    package var uids: Set<UInt32> = []
    /// The groups that it applies to.
    package var gids: Set<UInt32> = []
    /// The allowed kinds of commands.
    package var kinds: Set<Kind> = []
    /// Further commands that are allowed, in upper case; subcommands as `CONFIG|GET`.
    package var commands: Set<String> = []
    /// The allowed key prefixes; empty allows every key.
    package var keyPrefixes: [[UInt8]] = []
    /// The allowed databases; empty allows all.
    package var databases: Set<Int> = []
    /// The allowed session namespaces, with `-` for the unnamed one; empty allows all.
    package var namespaces: Set<String> = []
    /// The maximum number of connections in this worker, if the rule sets one.
    package var connectionsMax: Int?
    /// The maximum number of unanswered requests per connection, if the rule sets one.
    package var requestsMax: Int?
    /// The maximum bytes of unanswered requests per connection, if the rule sets a limit.
    package var bytesMax: Int?

    /// A rule that allows nothing yet.
    package init(text: String) { self.text = text }
  }

  /// All rules. The first one that matches a client applies.
  package var rules: [Rule] = []
  /// Users who may administer.
  package var adminUIDs: Set<UInt32> = []
  /// Groups whose members may administer.
  package var adminGIDs: Set<UInt32> = []

  /// Creates a policy without rules or administrators.
  package init() {}

  /// Whether a client's groups must be known when it connects: a rule names a group, or has a
  /// connection limit from which administrators are exempt.
  package var needsGroups: Bool { rules.contains { !$0.gids.isEmpty || $0.connectionsMax != nil } }

  /// Returns the index of the first rule that matches a client, if any.
  package func rule(for peer: Peer?, groups: [UInt32]) -> Int? {
    guard let peer else { return nil }
    return rules.firstIndex { rule in
      rule.uids.contains(peer.uid) || rule.gids.contains(peer.gid)
        || groups.contains(where: rule.gids.contains)
    }
  }

  /// The rule to enforce for a client. If its groups are unknown and could decide, that is a rule
  /// that allows nothing.
  func enforcedRule(for peer: Peer?, groups: [UInt32]) -> Rule? {
    let index = rule(for: peer, groups: groups)
    if groups == Peer.unknownGroups,
      let undecided = rules.prefix(index ?? rules.count).first(where: { !$0.gids.isEmpty })
    {
      return Rule(text: "\(undecided.text) (the client's groups could not be read)")
    }
    return index.map { rules[$0] }
  }

  /// Whether a client may administer.
  package func isAdministrator(_ peer: Peer?, groups: [UInt32]) -> Bool {
    guard let peer else { return false }
    if adminUIDs.contains(peer.uid) || adminGIDs.contains(peer.gid) { return true }
    if groups.contains(where: adminGIDs.contains) { return true }
    return rule(for: peer, groups: groups).map { rules[$0].kinds.contains(.admin) } ?? false
  }
}
