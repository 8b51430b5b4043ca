// SPDX-License-Identifier: Apache-2.0
import RESP

/// The names of Redis keys. Hash tags put a session in the same hash slot as its lock, and a user's
/// index in the same slot as the user's epoch (`keyHashSlot` in Redis' `cluster.c`).
package struct SessionKeys: Sendable, Equatable {
  /// The longest possible remaining lifetime of a session.
  static let lifetimeMillisecondsMax = ArgumentReader.secondsMax * 1000

  /// How long a logout or an adopted id keeps a previous store's session from being imported.
  static let markerMilliseconds: Int64 = 30 * 86_400_000

  /// The prefix of the marker for a framework's deleted key.
  package static let deletedPrefix = Array("holdfast:deleted:".utf8)

  /// The marker for a framework's deleted key. In a cluster, it is in that key's hash slot.
  package static func deletionMarker(of key: [UInt8], isCluster: Bool) -> [UInt8] {
    deletedPrefix + (isCluster ? bytes("{\(HashSlot(key: key).tag)}") : []) + key
  }

  /// The prefix of all keys.
  package let prefix: [UInt8]
  /// A cluster has only key format 2.
  let isCluster: Bool
  /// Precomputed, because nearly every command uses them.
  let sessions: KeyTemplate
  let userEpochs: KeyTemplate

  /// The parts of a key before and after its variable name.
  struct KeyTemplate: Sendable, Equatable {
    let head: [UInt8]
    let tail: [UInt8]

    func byteCount(_ name: [UInt8]) -> Int { head.count + name.count + tail.count }

    func key(_ name: [UInt8]) -> [UInt8] {
      var key: [UInt8] = []
      key.reserveCapacity(byteCount(name))
      key += head
      key += name
      key += tail
      return key
    }
  }

  /// Creates the key names for a prefix.
  package init(prefix: String) { self.init(prefix: prefix, isCluster: false) }

  init(prefix: String, isCluster: Bool) {
    self.isCluster = isCluster
    self.prefix = bytes(prefix)
    sessions = KeyTemplate(head: bytes(prefix + "session:{"), tail: bytes("}"))
    userEpochs = KeyTemplate(head: bytes(prefix + "user:{"), tail: bytes("}:epoch"))
  }

  /// The hash that holds a session, by its stored id ``SessionID/stored(as:)``.
  package func session(_ stored: [UInt8]) -> [UInt8] { sessions.key(stored) }
  /// The lock of a session: a string, the owner's token, with a TTL.
  package func lock(_ stored: [UInt8]) -> [UInt8] { key("lock:session:{", stored, "}") }
  /// Whose turn it is among the requests of a session: see ``TurnScript``.
  func turn(_ stored: [UInt8]) -> [UInt8] { key("lock:session:{", stored, "}:turn") }

  /// A user's sessions: a sorted set of ``IndexMember`` by absolute deadline.
  package func index(ofUser user: [UInt8]) -> [UInt8] { key("user:{", user, "}:sessions") }
  /// A user's epoch.
  package func epoch(ofUser user: [UInt8]) -> [UInt8] { userEpochs.key(user) }
  /// A user's attached keys: a sorted set of ``IndexMember`` by attachment time. No script needs
  /// another key in its hash slot, so it has one name in both key formats.
  package func attached(toUser user: [UInt8]) -> [UInt8] { key(userHead, user, userTail + "keys") }
  /// The address and `META` of each attached key.
  func aboutAttached(toUser user: [UInt8]) -> [UInt8] { key(userHead, user, userTail + "about") }
  /// In a cluster those two have a hash tag, so that a user depends on only one shard.
  private var userHead: String { isCluster ? "user:{" : "user:" }
  private var userTail: String { isCluster ? "}:" : ":" }
  /// The global epoch, which the first `SESSION.LOGOUTALL *` creates.
  package var globalEpoch: [UInt8] { key("sessions:epoch", []) }
  /// Exists for 30 days after a `SESSION.LOGOUTALL` of this user, or of all users if `user` is
  /// empty. It is in the hash slot of the matching epoch, and has one name in both key formats.
  func logoutMarker(ofUser user: [UInt8]) -> [UInt8] {
    guard user.isEmpty else { return key("user:{", user, "}:revoked") }
    return key("sessions:{", Self.hashTag(of: globalEpoch), "}:revoked")
  }
  /// Exists for 30 days after `SESSION.CREATE IFNOTREVOKED` has adopted this id.
  func adoptionMarker(_ stored: [UInt8]) -> [UInt8] {
    let handle = IndexMember.handle(of: IndexMember.session(stored))
    return once(bytes("adopted:\(handle)"), beside: session(stored))
  }
  /// See ``KeyLayout``.
  var layout: [UInt8] { key("sessions:layout", []) }
  /// Live unnamed sessions: a sorted set of stored ids by expiry.
  package var active: [UInt8] { key("sessions:active", []) }
  /// ``active`` for any namespace. All are in one hash slot with ``namespaces``.
  func active(in namespace: Namespace) -> [UInt8] {
    namespace.isNamed ? namedActivePrefix + namespace.name : active
  }
  var namedActivePrefix: [UInt8] { key("sessions:{", Self.hashTag(of: active), "}:active:") }
  /// The named namespaces: a sorted set by the latest expiry of their sessions.
  var namespaces: [UInt8] { key("sessions:{", Self.hashTag(of: active), "}:namespaces") }
  /// The users with the most sessions.
  var crowded: [UInt8] { key("stats:crowded", []) }
  /// Logins of a day, written `YYYY-MM-DD`.
  package func logins(on day: String, in namespace: Namespace = .unnamed) -> [UInt8] {
    statistics("logins:\(day)", in: namespace)
  }
  /// A day's ranking of failed logins, as a sorted set. `kind` is `users` or `addresses`.
  func failures(of kind: String, on day: String, in namespace: Namespace = .unnamed) -> [UInt8] {
    statistics("failures:\(kind):\(day)", in: namespace)
  }
  private func statistics(_ name: String, in namespace: Namespace) -> [UInt8] {
    key("stats:", bytes(name), namespace.isNamed ? ":\(namespace.text)" : "")
  }

  /// A script's stored result for a retry, in the hash slot of another key.
  func once(_ nonce: [UInt8], beside other: [UInt8]) -> [UInt8] {
    key("once:{", Self.hashTag(of: other), "}:") + nonce
  }

  /// The keys to declare for a script that may delete or empty a key and then use it again.
  ///
  /// That fails halfway in a slot that is being migrated. In a cluster, this adds a key that never
  /// exists, so that both nodes decline the whole script until the migration has ended.
  func outsideMigration(_ names: [[UInt8]]) -> [[UInt8]] {
    guard isCluster, let first = names.first else { return names }
    return names + [once(bytes("absent"), beside: first)]
  }

  /// The part of a key that determines its hash slot.
  static func hashTag(of key: [UInt8]) -> [UInt8] {
    key.withUnsafeBytes { Array(HashSlot.hashTag(of: $0) ?? $0) }
  }

  // MARK: Parsing keys

  /// The stored id in a session's key, in any format that this Redis may have.
  func stored(ofSession key: [UInt8]) -> [UInt8]? {
    name(in: key, "session:{", "}") ?? (isCluster ? nil : name(in: key, "session:"))
  }

  /// The stored id in a lock's key.
  func stored(ofLock key: [UInt8]) -> [UInt8]? { name(in: key, "lock:session:{", "}") }

  /// A pattern that matches every session and every user's indexes, in either format.
  var revocationPattern: [UInt8] { Self.literal(prefix) + Array("[su][es][se][sr]*".utf8) }

  /// Whether the key is named like a session index, in any format that this Redis may have.
  func isSessionIndex(_ key: [UInt8]) -> Bool {
    name(in: key, userHead, userTail + "sessions") != nil
  }

  /// The user in an ``attached(toUser:)`` key, or nil for any other key.
  func user(ofAttached key: [UInt8]) -> [UInt8]? { name(in: key, userHead, userTail + "keys") }

  /// A pattern that matches every ``attached(toUser:)`` key without a hash tag, under any prefix.
  package static var untaggedAttachedPattern: String {
    let pattern: [UInt8] = SessionKeys(prefix: "*").attached(toUser: Array("[^{]*".utf8))
    return String(decoding: pattern, as: UTF8.self)
  }

  /// Whether a key is named like an ``attached(toUser:)`` key with Sentinel, and not in a cluster.
  package static func isUntaggedAttached(_ key: [UInt8], prefix: String) -> Bool {
    guard let user = SessionKeys(prefix: prefix).user(ofAttached: key) else { return false }
    return user.first != UInt8(ascii: "{")
  }

  /// Escapes text for use in a glob pattern.
  static func literal(_ text: [UInt8]) -> [UInt8] {
    let special = Array("*?[]\\".utf8)
    return text.flatMap { special.contains($0) ? [UInt8(ascii: "\\"), $0] : [$0] }
  }

  /// Whether a key is one of Holdfast's own. In a cluster, names in key format 1 belong to apps.
  func isOwn(_ key: [UInt8]) -> Bool {
    let own: [String] =
      isCluster
      ? ["session:{", "sessions:", "lock:session:{", "user:{", "stats:", "once:{"]
      : ["session:", "sessions:", "lock:", "user:", "stats:", "once:"]
    return own.contains { key.starts(with: prefix + Array($0.utf8)) }
  }

  func key(_ first: String, _ name: [UInt8], _ last: String = "") -> [UInt8] {
    var key: [UInt8] = []
    key.reserveCapacity(prefix.count + first.utf8.count + name.count + last.utf8.count)
    key += prefix
    key += first.utf8
    key += name
    key += last.utf8
    return key
  }

  func name(in key: [UInt8], _ first: String, _ last: String = "") -> [UInt8]? {
    let head = prefix + first.utf8
    guard key.count > head.count + last.utf8.count, key.starts(with: head),
      key.suffix(last.utf8.count).elementsEqual(last.utf8)
    else { return nil }
    return Array(key[head.count..<key.count - last.utf8.count])
  }
}
