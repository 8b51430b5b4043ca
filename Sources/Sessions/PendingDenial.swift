// SPDX-License-Identifier: Apache-2.0

/// Sessions that were ended, where no replica has confirmed it yet: a failover could bring them
/// back.
public struct PendingDenial: Sendable, Hashable {
  /// A user's epoch, as it was and as it is now.
  public struct Epoch: Sendable, Hashable {
    /// The user; empty: the epoch is that of all users.
    public var user: [UInt8]
    /// What it was; sessions of this one must not live. Empty: there was none.
    public var former: [UInt8]
    /// What it is now.
    public var current: [UInt8]
    /// The stored id of the session that the logout left alone; empty: none.
    public var spared: [UInt8]

    /// An epoch of these.
    public init(user: [UInt8], former: [UInt8], current: [UInt8], spared: [UInt8] = []) {
      self.user = user
      self.former = former
      self.current = current
      self.spared = spared
    }
  }

  /// What ended: entries of users' indexes (see ``IndexMember``). Some hold credentials, and must
  /// stay in memory: see ``withoutIDs``.
  public var members: [[UInt8]]
  /// Revoked entries that are known only by their handles. A retry looks them up in the user's
  /// indexes; if the user is unknown, they can only be refused on this host.
  public var handlesAlone: [String] = []
  /// The user whose entries were revoked, if ``epoch`` is nil. Empty if unknown.
  public var user: [UInt8] = []
  /// Whether ids are stored as cookies carry them.
  public var hasPlainIDs = false
  /// The user whose epoch was replaced, for a logout everywhere.
  public var epoch: Epoch?
  /// The denial begins so much later: the old id of a regenerated session is still good that long.
  public var delayMilliseconds: Int64

  /// A denial of these.
  public init(
    members: [[UInt8]], epoch: Epoch? = nil, delayMilliseconds: Int64 = 0,
    hasPlainIDs: Bool = false
  ) {
    self.members = members
    self.epoch = epoch
    self.delayMilliseconds = delayMilliseconds
    self.hasPlainIDs = hasPlainIDs
  }

  /// The handles to be denied on this host.
  public var handles: [String] { members.map { IndexMember.handle(of: $0) } + handlesAlone }

  /// Whether Redis can be told of it again.
  public var isRetryable: Bool {
    !members.isEmpty || epoch != nil || !user.isEmpty && !handlesAlone.isEmpty
  }

  /// Whether this is the logout of a user who had no epoch and no attached keys. It only preserves
  /// the logout marker, so a bounded list must not prefer it to other revocations.
  package var carriesOnlyMarker: Bool {
    guard let epoch else { return false }
    return !epoch.user.isEmpty && epoch.former.isEmpty && members.isEmpty && handlesAlone.isEmpty
  }

  /// The same as it may be written to a file: what opens a session is named by its handle. A hash
  /// opens none; a framework's own key ends in the id of its cookie.
  public var withoutIDs: PendingDenial {
    var denial = self
    if hasPlainIDs { denial.epoch?.spared = [] }
    denial.members = members.filter { !hasPlainIDs && IndexMember.isSession($0) }
    denial.handlesAlone += members.filter { hasPlainIDs || !IndexMember.isSession($0) }
      .map { IndexMember.handle(of: $0) }
    return denial
  }
}
