// SPDX-License-Identifier: Apache-2.0
import RESP

// The arguments and the result of `SessionScript.write`, for a cached session.
extension SessionSet {
  func writing(_ content: SessionHint.Content) -> RedisCall {
    let next = content.version + 1
    var names = [keys.session(followed.stored)]
    var arguments = [
      Self.text(of: content.version, isCompressed: content.isCompressed),
      Self.nonceFields[Int(next & 7)], nonce + bytes(":\(next)"), data.bytes,
      state(of: content), bytes(version ?? WriteCondition.versionMax),
    ]
    if !token.isEmpty {
      names.append(keys.lock(followed.stored))
      arguments.append(token)
    }
    if let size = data.expandedBytes { arguments.append(bytes(size)) }
    let script = unlocked?.token != token ? SessionScript.write : SessionScript.writeAndUnlock
    return RedisCall(script, names, arguments)
  }

  private static let nonceFields = (0..<8).map { bytes("w\($0)") }

  /// What must be unchanged for the short script to replace a version that is marked, or later
  /// than the cached one.
  private func state(of content: SessionHint.Content) -> [UInt8] {
    var state: [UInt8] = []
    state.reserveCapacity(64)
    state += String(content.idleMilliseconds).utf8
    state.append(UInt8(ascii: " "))
    state += content.epoch ?? []
    state.append(UInt8(ascii: " "))
    state += known?.globalEpoch.value ?? []
    return state
  }

  /// The version that the short script has left, or nil if it has refused.
  static func version(in answer: RESPValue, cached: Int64) -> Int64? {
    if answer == .integer(1) { return cached + 1 }
    guard case .bulk = answer, let version = answer.integerValue else { return nil }
    return version >= cached && version <= WriteCondition.versionMax ? version : nil
  }

  /// The version in the format of ``SessionScript/write``.
  static func text(of version: Int64, isCompressed: Bool) -> [UInt8] {
    bytes(isCompressed ? "0\(version)" : "\(version)")
  }
}
