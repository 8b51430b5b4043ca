// SPDX-License-Identifier: Apache-2.0

/// How keys are spelt in a Redis, as its key `sessions:layout` says.
///
/// Earlier versions wrote no braces, and do not find a key that has them. So a Redis that holds
/// their sessions keeps their spelling until an operator says that no such daemon is left.
enum KeyLayout: String, Sendable {
  /// Without braces.
  case former
  /// A key gets braces when it is used, or when `SESSION.SWEEP UPGRADE` comes to it.
  case moving
  /// With braces.
  case braces
}

extension SessionKeys {
  /// A lock as the lock of a former id names it: earlier versions read that too.
  func formerLock(_ stored: [UInt8]) -> [UInt8] { key("lock:session:", stored) }

  /// The stored id in such a name.
  func stored(ofFormerLock key: [UInt8]) -> [UInt8]? { name(in: key, "lock:session:") }

  /// A user's session index in key format 1. Returns nil for a name in braces, because that key
  /// is another user's index in key format 2.
  func formerIndex(ofUser user: [UInt8]) -> [UInt8]? {
    let index = key("user:", user, ":sessions")
    return braced(index) == nil ? nil : index
  }

  /// How a key of the former spelling is spelt now; nil for any other key.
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
  /// A single call as it finds keys in this Redis.
  func adapt(_ call: RedisCall, _ keys: SessionKeys) -> RedisCall {
    layout == .braces ? call : call.inTransition(keys)
  }
}
