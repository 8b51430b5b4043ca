// SPDX-License-Identifier: Apache-2.0

/// Maps the keys of a single master to a cluster, where some names differ and there is only
/// database 0.
package struct ClusterKeyNames: Sendable {
  /// What a key's name says about it. Only its content can prove that it is an index, because an
  /// app may use the same name.
  package enum Role: Sendable, Equatable {
    /// A key that is the same on a cluster.
    case unchanged
    case deletionMarker(clusterName: [UInt8])
    case epoch(user: [UInt8])
    /// A sorted set of attached keys. The user may have more of them in `legacyIndex`.
    case attached(user: [UInt8], legacyIndex: [UInt8]?)
    /// A hash with the address and `META` of attached keys.
    case about(user: [UInt8], clusterName: [UInt8])
    /// A session index, which may also list attached keys.
    case sessions
    /// A session index in key format 1, which can outlast an upgrade. A cluster does not read it.
    case legacySessions(user: [UInt8], attached: [UInt8])
  }

  /// The lifetime of an index of attached keys.
  package static let attachedMilliseconds = Int64(UserScript.attachedMilliseconds)

  /// The source's session database.
  package let database: Int
  private let source: SessionKeys
  private let cluster: SessionKeys

  package init(prefix: String, database: Int) {
    self.database = database
    source = SessionKeys(prefix: prefix, isCluster: false)
    cluster = SessionKeys(prefix: prefix, isCluster: true)
  }

  /// The key that has this value if the source uses key format 2, the only one of a cluster.
  package var requiredLayout: (key: [UInt8], value: String) {
    (source.layout, KeyLayout.braces.rawValue)
  }

  package func role(of key: [UInt8], inDatabase database: Int) -> Role {
    if key.starts(with: SessionKeys.deletedPrefix) {
      let deleted = Array(key.dropFirst(SessionKeys.deletedPrefix.count))
      return .deletionMarker(clusterName: SessionKeys.deletionMarker(of: deleted, isCluster: true))
    }
    guard database == self.database, source.name(in: key, "user:") != nil else { return .unchanged }
    if let user = source.name(in: key, "user:{", "}:epoch") { return .epoch(user: user) }
    if let user = source.user(ofAttached: key) {
      return .attached(user: user, legacyIndex: source.legacyIndex(ofUser: user))
    }
    if let user = source.name(in: key, "user:", ":about") {
      return .about(user: user, clusterName: cluster.aboutAttached(toUser: user))
    }
    guard let user = source.name(in: key, "user:", ":sessions") else { return .unchanged }
    return source.legacyIndex(ofUser: user) == nil
      ? .sessions : .legacySessions(user: user, attached: source.attached(toUser: user))
  }

  /// The cluster's index of a user's attached keys.
  package func attached(toUser user: [UInt8]) -> [UInt8] { cluster.attached(toUser: user) }

  /// Whether the user's keys share a hash slot. A leading `}` makes their hash tag empty.
  package static func supports(user: [UInt8]) -> Bool { user.first != UInt8(ascii: "}") }

  /// An attached key's index entry, pointing to database 0. Returns nil for any other entry.
  package static func folded(_ member: [UInt8]) -> [UInt8]? {
    IndexEntry(member: member).attached.map { bytes("k0:") + $0.key }
  }
}
