// SPDX-License-Identifier: Apache-2.0

/// A revocation that no replica has confirmed, so a failover could undo it.
package struct PendingRevocation: Sendable, Hashable {
  /// A change of an epoch.
  package struct Epoch: Sendable, Hashable {
    /// The user, or empty for the global epoch.
    package var user: [UInt8]
    /// The revoked epoch, or empty if there was none.
    package var former: [UInt8]
    /// The new epoch.
    package var current: [UInt8]
    /// The stored id of the session that the logout spared, or empty.
    package var spared: [UInt8]

    /// Creates an epoch change.
    package init(user: [UInt8], former: [UInt8], current: [UInt8], spared: [UInt8] = []) {
      self.user = user
      self.former = former
      self.current = current
      self.spared = spared
    }
  }

  /// A command that must run again once a cluster's half-open slot is repaired. Its user is a
  /// stored ID: see ``Namespace/stored(user:)``.
  package enum Postponed: Sendable, Hashable {
    case kill(user: [UInt8], handle: [UInt8])
    /// It omits `EXCEPT`, whose argument is a credential.
    case logoutAll(user: [UInt8])
  }

  /// If set, this value only records the command for a restart, and revokes nothing by itself.
  package var postponed: Postponed?
  /// The revoked index entries (see ``IndexMember``). Some contain credentials and must stay in
  /// memory; see ``withoutIDs``.
  package var members: [[UInt8]]
  /// Revoked entries that are known only by their handles. A retry looks them up in the user's
  /// indexes; if the user is unknown, they can only be refused on this host.
  package var handlesAlone: [String] = []
  /// The user whose entries were revoked, if ``epoch`` is nil. Empty if unknown.
  package var user: [UInt8] = []
  /// Whether ids are stored unhashed.
  package var hasPlainIDs = false
  /// The epoch change, if this is a `SESSION.LOGOUTALL`.
  package var epoch: Epoch?
  /// Whether this logout of all users had finished, so that only a lost epoch needs another scan.
  package var wasComplete = false
  /// A Unix time. A key that was attached later is a new login, although its handle matches.
  package var attachedMillisecondsMax = Int64.max
  /// The delay before the revocation takes effect: the grace period of a regenerated session's old
  /// id.
  package var delayMilliseconds: Int64

  /// Creates a pending revocation.
  package init(
    members: [[UInt8]], epoch: Epoch? = nil, delayMilliseconds: Int64 = 0,
    hasPlainIDs: Bool = false
  ) {
    self.members = members
    self.epoch = epoch
    self.delayMilliseconds = delayMilliseconds
    self.hasPlainIDs = hasPlainIDs
  }

  /// The handles that this host must refuse.
  package var handles: [String] { members.map { IndexMember.handle(of: $0) } + handlesAlone }

  /// Whether the revocation can be repeated on Redis.
  package var isRetryable: Bool {
    !members.isEmpty || epoch != nil || !user.isEmpty && !handlesAlone.isEmpty
  }

  /// Whether this is the logout of a user who had no epoch and no attached keys. It only preserves
  /// the logout marker, so a bounded list must not prefer it to other revocations.
  package var carriesOnlyMarker: Bool {
    guard let epoch else { return false }
    return !epoch.user.isEmpty && epoch.former.isEmpty && members.isEmpty && handlesAlone.isEmpty
  }

  /// Whether a bounded list keeps this in preference to the revocation of a single session.
  package var hasPriority: Bool { epoch != nil && !carriesOnlyMarker || postponed != nil }

  /// A copy that is safe to write to a file, with handles in place of credentials. A hashed id is
  /// not a credential, but a framework's key ends with its cookie's id.
  package var withoutIDs: PendingRevocation {
    var revocation = self
    if hasPlainIDs { revocation.epoch?.spared = [] }
    revocation.members = members.filter { !hasPlainIDs && IndexMember.isSession($0) }
    revocation.handlesAlone += members.filter { hasPlainIDs || !IndexMember.isSession($0) }
      .map { IndexMember.handle(of: $0) }
    return revocation
  }
}
