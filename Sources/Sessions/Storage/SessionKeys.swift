// SPDX-License-Identifier: Apache-2.0

/// The names of Redis' keys. What stands in braces decides a key's hash slot (Redis' `cluster.c`,
/// `keyHashSlot`): a session shares one with its lock, a user's index with the user's epoch.
public struct SessionKeys: Sendable, Equatable {
  /// Longer than any session may last from now on.
  static let lastingMilliseconds = ArgumentReader.secondsMax * 1000

  /// What the mark of a framework's deleted key begins with; the key follows.
  public static let deletedPrefix = Array("holdfast:deleted:".utf8)

  /// What all keys begin with.
  public let prefix: [UInt8]
  /// The keys that nearly every command names.
  let sessions: Spelling
  let userEpochs: Spelling

  /// What stands before and behind the name in each key of one kind.
  struct Spelling: Sendable, Equatable {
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

  /// Keys under this prefix.
  public init(prefix: String) {
    self.prefix = bytes(prefix)
    sessions = Spelling(head: bytes(prefix + "session:{"), tail: bytes("}"))
    userEpochs = Spelling(head: bytes(prefix + "user:{"), tail: bytes("}:epoch"))
  }

  /// The hash that holds a session, by its stored id ``SessionID/stored(as:)``.
  public func session(_ stored: [UInt8]) -> [UInt8] { sessions.key(stored) }
  /// The lock of a session: a string, the owner's token, with a TTL.
  public func lock(_ stored: [UInt8]) -> [UInt8] { key("lock:session:{", stored, "}") }
  /// A user's sessions: a sorted set of ``IndexMember`` by absolute deadline.
  public func index(ofUser user: [UInt8]) -> [UInt8] { key("user:{", user, "}:sessions") }
  /// A user's epoch.
  public func epoch(ofUser user: [UInt8]) -> [UInt8] { userEpochs.key(user) }
  /// Frameworks' own session keys of a user: a sorted set of ``IndexMember`` by when each was
  /// attached. No script needs another key beside it, so all versions spell it alike.
  public func attached(toUser user: [UInt8]) -> [UInt8] { key("user:", user, ":keys") }
  /// Address and `META` of each of these.
  func aboutAttached(toUser user: [UInt8]) -> [UInt8] { key("user:", user, ":about") }
  /// The epoch of all users; there is none before the first `SESSION.LOGOUTALL *`.
  public var globalEpoch: [UInt8] { key("sessions:epoch", []) }
  /// Exists for 30 days after a `SESSION.LOGOUTALL` of this user, or of all users if `user` is
  /// empty. It is in the hash slot of the matching epoch, and has one name in both key formats.
  func logoutMarker(ofUser user: [UInt8]) -> [UInt8] {
    guard user.isEmpty else { return key("user:{", user, "}:revoked") }
    return key("sessions:{", Array(Self.hashTag(of: globalEpoch)), "}:revoked")
  }
  /// See ``KeyLayout``.
  var layout: [UInt8] { key("sessions:layout", []) }
  /// Living sessions: a sorted set of stored ids by expiry.
  public var active: [UInt8] { key("sessions:active", []) }
  /// The users who have most sessions.
  var crowded: [UInt8] { key("stats:crowded", []) }
  /// Logins of a day, written `YYYY-MM-DD`.
  public func logins(on day: String) -> [UInt8] { key("stats:logins:", Array(day.utf8)) }
  /// Who had failed logins on a day: a sorted set by their number. `kind`: `users` or `addresses`.
  func failures(of kind: String, on day: String) -> [UInt8] {
    key("stats:failures:", Array("\(kind):\(day)".utf8))
  }

  /// The answer that a script once gave, for its second run; in the hash slot of another key.
  func once(_ nonce: [UInt8], beside other: [UInt8]) -> [UInt8] {
    key("once:{", Array(Self.hashTag(of: other)), "}:") + nonce
  }

  /// What decides a key's hash slot.
  static func hashTag(of key: [UInt8]) -> ArraySlice<UInt8> {
    guard let open = key.firstIndex(of: UInt8(ascii: "{")),
      let close = key[open...].firstIndex(of: UInt8(ascii: "}")), close > open + 1
    else { return key[...] }
    return key[open + 1..<close]
  }

  // MARK: From a key to its name

  /// The stored id in a session's key, of either spelling.
  func stored(ofSession key: [UInt8]) -> [UInt8]? {
    name(in: key, "session:{", "}") ?? name(in: key, "session:")
  }

  /// The stored id in a lock's key.
  func stored(ofLock key: [UInt8]) -> [UInt8]? { name(in: key, "lock:session:{", "}") }

  /// A pattern that matches every session and every user's indexes, in either format.
  var revocationPattern: [UInt8] { Self.literal(prefix) + Array("[su][es][se][sr]*".utf8) }

  /// Whether the key is named like a session index, in either format.
  func isSessionIndex(_ key: [UInt8]) -> Bool { name(in: key, "user:", ":sessions") != nil }

  /// The user whose key ``attached(toUser:)`` is; nil for another key.
  func user(ofAttached key: [UInt8]) -> [UInt8]? { name(in: key, "user:", ":keys") }

  /// As a pattern that means these letters alone.
  static func literal(_ text: [UInt8]) -> [UInt8] {
    let special = Array("*?[]\\".utf8)
    return text.flatMap { special.contains($0) ? [UInt8(ascii: "\\"), $0] : [$0] }
  }

  /// Whether a key is one of Holdfast's own.
  func isOwn(_ key: [UInt8]) -> Bool {
    let own = ["session:", "sessions:", "lock:", "user:", "stats:", "once:"]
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
