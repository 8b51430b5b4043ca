// SPDX-License-Identifier: Apache-2.0
import RESP

@testable import Sessions

// The effects of the Lua scripts behind the workload's session commands. Nothing expires.
//
// A session is stored as `nonce:data`, and a tombstone as `nonce:gone`.
extension SimulatedRedis {
  private static let sessionScripts: [String: Script] = {
    let scripts = [
      SessionScript.create, SessionScript.destroy, SessionScript.end, LockScript.change,
      StatisticsScript.activate, KeyScript.mark,
    ]
    return Dictionary(uniqueKeysWithValues: scripts.map { ($0.digest, $0) })
  }()

  /// Returns nil for any other script.
  func runSessionScript(_ digest: String, key: String, _ arguments: [String]) -> [RESPValue]? {
    guard let script = Self.sessionScripts[digest] else { return nil }
    switch script {
    case SessionScript.create:
      let session = "\(arguments[4]):\(arguments[6])"
      guard self[key] ?? session == session else { return [.text("TAKEN")] }
      self[key] = session
      return [
        .text("OK"), .integer(now), .integer(now + (Int64(arguments[3]) ?? 0)), .integer(now),
      ]
    case SessionScript.destroy:
      return revoke(key, nonce: arguments[2]) ? [.text("OK")] : [.text("NONE"), .text("unknown")]
    case SessionScript.end:
      return [.text("OK"), .text(revoke(key, nonce: arguments[5]) ? "lived" : "unknown")]
    case LockScript.change: return changeLock(key, arguments)
    default:
      advanceOffset()
      return [.text("OK")]
    }
  }

  /// Returns whether this call or an earlier attempt of it revoked the session.
  private func revoke(_ key: String, nonce: String) -> Bool {
    if self[key]?.hasSuffix(":gone") == false { self[key] = "\(nonce):gone" }
    return self[key] == "\(nonce):gone"
  }

  private func changeLock(_ key: String, _ arguments: [String]) -> [RESPValue] {
    let (token, secret, ttl) = (arguments[0], arguments[1], Int64(arguments[2]) ?? 0)
    if !token.isEmpty, self[key]?.hasPrefix(token) == true { self[key] = "freed:\(token)" }
    let freed = RESPValue.integer(self[key] == "freed:\(token)" ? 1 : 0)
    guard !secret.isEmpty else { return [.text("OK"), freed] }
    if self[key]?.hasPrefix("freed:") ?? true {
      self[key] = "\(secret):\(max(now * 1000, Int64(arguments[3]) ?? 0))"
    }
    guard let held = self[key], held.hasPrefix(secret),
      let number = Int64(held.dropFirst(secret.count + 1))
    else { return [.text("NONE"), freed, .integer(ttl)] }
    return [.text("OK"), freed, .text(held), .integer(number), .integer(ttl)]
  }
}
