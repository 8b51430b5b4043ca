// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP

@testable import Sessions

// The session commands run their real scripts, on the node's `Keyspace`.
extension SimulatedRedis {
  /// The Unix time at which a simulation's clock is 0. A checked save treats numbers near the
  /// current time specially, so the workload's numbers must be far from it.
  static let epochMilliseconds: Int64 = 1_800_000_000_000
  private static let sessionKeys = SessionKeys(prefix: SessionConfiguration().prefix)

  static func isSessionKey(_ key: String) -> Bool { sessionKeys.isOwn(Array(key.utf8)) }

  /// - Parameter request: The whole `EVAL` or `EVALSHA`.
  func runSessionScript(_ source: String, digest: String, _ request: [[UInt8]]) -> RESPValue {
    let keyCount = Int(String(decoding: request[2], as: UTF8.self)) ?? 0
    return lua.run(
      source, digest: digest, keys: Array(request[3..<3 + keyCount]),
      arguments: Array(request[(3 + keyCount)...]), execute: runSessionCommand)
  }

  func runSessionCommand(_ command: [[UInt8]]) -> RESPValue {
    let name = String(decoding: command[0], as: UTF8.self)
    let time = Self.epochMilliseconds + now
    switch name {
    case "TIME": return .array([.text("\(time / 1000)"), .text("\(time % 1000 * 1000)")])
    case "SELECT": return .simple("OK")
    case "PUBLISH":
      let texts = command.map { String(decoding: $0, as: UTF8.self) }
      return publish(texts[2], on: texts[1])
    default: break
    }
    if Keyspace.writes.contains(name), let writeRejection { return .error(writeRejection) }
    let changeCount = server.store.sessions.changeCount
    guard let reply = server.store.sessions.execute(name, Array(command.dropFirst()), at: time)
    else { preconditionFailure("Keyspace does not implement \(name)") }
    if server.store.sessions.changeCount > changeCount { advanceOffset() }
    return reply
  }

  /// The value of an app's key or a lock, or a session's data.
  func finalValue(of key: String) -> String? {
    guard Self.isSessionKey(key) else { return self[key] }
    let read = key.hasPrefix("session:") ? ["HGET", key, "data"] : ["GET", key]
    return runSessionCommand(read.map { Array($0.utf8) }).text
  }
}
