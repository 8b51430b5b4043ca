// SPDX-License-Identifier: Apache-2.0

/// Who may do what, by the user and groups of a client's process.
public struct AccessPolicy: Sendable, Equatable {
  /// Kinds of commands.
  public enum Kind: String, Sendable, CaseIterable {
    /// Changes nothing.
    case read
    /// Changes data, or is not known.
    case write
    /// `SESSION.*`.
    case session
    /// `HOLDFAST.*`, except for what every client may ask.
    case admin
  }

  /// What the clients of some users or groups may do.
  public struct Rule: Sendable, Equatable {
    /// The rule as it was written, for refusals.
    public var text: String
    /// Users it is about.
    public var uids: Set<UInt32> = []
    /// Groups it is about.
    public var gids: Set<UInt32> = []
    /// What is allowed.
    public var kinds: Set<Kind> = []
    /// Further commands that are allowed, in upper case; subcommands as `CONFIG|GET`.
    public var commands: Set<String> = []
    /// What keys must begin with; empty: anything.
    public var keyPrefixes: [[UInt8]] = []
    /// Databases; empty: all.
    public var databases: Set<Int> = []
    /// Connections at one time in this shard; nil: no limit of its own.
    public var connectionsMax: Int?
    /// Unanswered requests of one connection; nil: no limit of its own.
    public var requestsMax: Int?
    /// Bytes of one connection's unanswered requests; nil: no limit of its own.
    public var bytesMax: Int?

    /// A rule that allows nothing yet.
    public init(text: String) { self.text = text }
  }

  /// All rules: the first one that names a client holds for it.
  public var rules: [Rule] = []
  /// Users who may administer.
  public var adminUIDs: Set<UInt32> = []
  /// Groups whose members may administer.
  public var adminGIDs: Set<UInt32> = []

  /// Without rules, and without administrators.
  public init() {}

  /// Whether a client's groups must be known when it connects: a rule names one, or is full for all
  /// but administrators.
  public var needsGroups: Bool { rules.contains { !$0.gids.isEmpty || $0.connectionsMax != nil } }

  /// The index of the rule for a client; nil where no rule names it.
  public func rule(for peer: Peer?, groups: [UInt32]) -> Int? {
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
  public func isAdministrator(_ peer: Peer?, groups: [UInt32]) -> Bool {
    guard let peer else { return false }
    if adminUIDs.contains(peer.uid) || adminGIDs.contains(peer.gid) { return true }
    if groups.contains(where: adminGIDs.contains) { return true }
    return rule(for: peer, groups: groups).map { rules[$0].kinds.contains(.admin) } ?? false
  }
}
