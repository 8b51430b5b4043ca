// SPDX-License-Identifier: Apache-2.0
import Failover
import Sessions

/// A member of a sorted set with its score, or a field of a hash with its value.
struct IndexItem: Equatable {
  var member: [UInt8]
  var value: [UInt8]
}

/// One key to write to the cluster.
struct KeyCopy: Equatable {
  enum Value: Equatable {
    /// The source key's own value.
    case original
    case sortedSet([IndexItem])
    case hash([IndexItem])
  }

  let source: [UInt8]
  let target: [UInt8]
  var value = Value.original
  /// Nil to keep the source key's TTL.
  var ttlMilliseconds: Int64?
  /// False if the key belongs to a user whose ID a cluster cannot store.
  var isSupported = true
}

/// Decides the name and value that each key has on the cluster.
struct KeyConversion {
  /// A key whose items ``copies(of:role:items:)`` needs.
  struct Read: Equatable {
    let key: [UInt8]
    var isHash = false
  }

  /// Exactly-once mode has this key in every database. Only a running daemon needs its stamps.
  private static let stampsKey = Array(StampKey.name.utf8)

  let names: ClusterKeyNames
  /// The source's clock, as the attachment time of keys that have none.
  let nowMilliseconds: Int64

  static func reads(for key: [UInt8], role: ClusterKeyNames.Role) -> [Read] {
    switch role {
    case .unchanged, .deletionMarker, .epoch: []
    case .about: [Read(key: key, isHash: true)]
    case .sessions, .attached(_, nil): [Read(key: key)]
    case .attached(_, let other?), .legacySessions(_, let other):
      [Read(key: key), Read(key: other)]
    }
  }

  /// - Parameter items: The items of each of the key's ``reads(for:role:)``; empty for a key that
  ///   is missing or has another type.
  func copies(of key: [UInt8], role: ClusterKeyNames.Role, items: [[IndexItem]]) -> [KeyCopy] {
    guard key != Self.stampsKey else { return [] }
    let (own, other) = (items.first ?? [], items.dropFirst().first ?? [])
    let unchanged = KeyCopy(source: key, target: key)
    // Without an attached key, it is an index of native sessions or belongs to an app.
    guard items.isEmpty || Self.listsAttachedKey(own) else { return [unchanged] }
    switch role {
    case .unchanged: return [unchanged]
    case .deletionMarker(let name): return [KeyCopy(source: key, target: name)]
    case .epoch(let user):
      return [KeyCopy(source: key, target: key, isSupported: ClusterKeyNames.supports(user: user))]
    case .about(let user, let name):
      var copy = KeyCopy(source: key, target: name, value: .hash(Self.folded(own)))
      copy.isSupported = ClusterKeyNames.supports(user: user)
      return [copy]
    case .attached(let user, _):
      return [attachedIndex(of: user, source: key, items: own, legacyItems: other)]
    case .sessions: return [KeyCopy(source: key, target: key, value: .sortedSet(Self.folded(own)))]
    case .legacySessions(let user, _):
      let index = KeyCopy(source: key, target: key, value: .sortedSet(Self.folded(own)))
      // If the user also has an index of attached keys, its copy includes these entries.
      guard !Self.listsAttachedKey(other) else { return [index] }
      return [index, attachedIndex(of: user, source: key, items: [], legacyItems: own)]
    }
  }

  private func attachedIndex(
    of user: [UInt8], source: [UInt8], items: [IndexItem], legacyItems: [IndexItem]
  ) -> KeyCopy {
    let added = legacyItems.filter { IndexMember.isAttachedKey($0.member) }
      .map { IndexItem(member: $0.member, value: Array("\(nowMilliseconds)".utf8)) }
    return KeyCopy(
      source: source, target: names.attached(toUser: user),
      value: .sortedSet(Self.folded(added + items)),
      ttlMilliseconds: added.isEmpty ? nil : ClusterKeyNames.attachedMilliseconds,
      isSupported: ClusterKeyNames.supports(user: user))
  }

  private static func listsAttachedKey(_ items: [IndexItem]) -> Bool {
    items.contains { IndexMember.isAttachedKey($0.member) }
  }

  /// Points attached keys to database 0. If two entries become equal, the later one is kept.
  private static func folded(_ items: [IndexItem]) -> [IndexItem] {
    let all = items.map {
      IndexItem(member: ClusterKeyNames.folded($0.member) ?? $0.member, value: $0.value)
    }
    var seen: Set<[UInt8]> = []
    let distinct: [IndexItem] = all.reversed().filter { seen.insert($0.member).inserted }
    return distinct.reversed()
  }
}
