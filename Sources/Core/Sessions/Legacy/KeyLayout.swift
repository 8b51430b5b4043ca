// SPDX-License-Identifier: Apache-2.0

/// The key format of a Redis, as stored in `sessions:layout`.
///
/// Earlier releases use key format 1, without hash tags, and cannot find keys in format 2. A Redis
/// with their sessions therefore keeps format 1 until an operator runs `SESSION.SWEEP UPGRADE`.
enum KeyLayout: String, Sendable {
  /// Key format 1.
  case former
  /// A key is converted when it is used, or when `SESSION.SWEEP UPGRADE` reaches it.
  case moving
  /// Key format 2, with hash tags.
  case braces
}

extension SessionKeys {
  /// A lock's name in key format 1. Lock redirects use it, because earlier releases read them too.
  func legacyLock(_ stored: [UInt8]) -> [UInt8] { key("lock:session:", stored) }

  /// The stored id in such a lock name.
  func stored(ofLegacyLock key: [UInt8]) -> [UInt8]? { name(in: key, "lock:session:") }

  /// A user's session index in key format 1. Returns nil for a name in braces, because that key
  /// is another user's index in key format 2, and in a cluster.
  func legacyIndex(ofUser user: [UInt8]) -> [UInt8]? {
    let index = key("user:", user, ":sessions")
    return isCluster || braced(index) == nil ? nil : index
  }

  /// Converts a key name from format 1 to format 2. Returns nil for any other key.
  func braced(_ former: [UInt8]) -> [UInt8]? {
    let kinds = [
      ("session:", ""), ("lock:session:", ""), ("user:", ":sessions"), ("user:", ":epoch"),
    ]
    for (first, last) in kinds {
      guard let name = name(in: former, first, last) else { continue }
      let isBraced = name.first == UInt8(ascii: "{") && name.last == UInt8(ascii: "}")
      return isBraced ? nil : key(first + "{", name, "}" + last)
    }
    return nil
  }
}

extension GlobalEpoch {
  /// Adapts a single call to the key format of this Redis.
  func adapt(_ call: RedisCall, _ keys: SessionKeys) -> RedisCall {
    layout == .braces || keys.isCluster ? call : call.inTransition(keys)
  }
}
