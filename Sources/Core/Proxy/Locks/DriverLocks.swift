// SPDX-License-Identifier: Apache-2.0
import RESP

/// Locks that frameworks' session drivers take, with `SET key token NX PX ms`.
package struct DriverLocks: Sendable, Equatable {
  /// Prefixes of the locks' keys.
  package var prefixes: [[UInt8]]
  /// Whether a lock is released when its connection closes instead of its process, as php-fpm
  /// needs.
  package var isConnectionScope = false
  /// How long a busy lock is retried before the driver gets the reply; 0 means no retry.
  package var waitMilliseconds: Int64 = 0

  /// Locks under these prefixes.
  package init(prefixes: [[UInt8]] = []) {
    self.prefixes = prefixes
  }

  /// Returns whether a write acquires or releases such a lock, or nil if it does neither.
  func kind(of name: String, _ arguments: RequestArguments) -> EntryKind? {
    guard arguments.count >= 2 else { return nil }
    switch name {
    case "SET":
      return isKey(arguments[1]) && Self.grant(arguments) != nil ? .driverLock : nil
    case "DEL", "UNLINK": return isKey(arguments[1]) ? .driverRelease : nil
    case "EVAL", "EVALSHA":
      // Drivers release a lock with a script that gets only its key and token. More arguments mean
      // an extension.
      return arguments.count == 5 && isKey(arguments[3]) ? .driverRelease : nil
    default: return nil
    }
  }

  private func isKey(_ key: UnsafeRawBufferPointer) -> Bool {
    prefixes.contains { key.starts(with: $0) }
  }

  static func key(_ arguments: RequestArguments) -> UnsafeRawBufferPointer? {
    arguments.argument(arguments.matches(0, "EVAL") || arguments.matches(0, "EVALSHA") ? 3 : 1)
  }

  /// How long a lock without a TTL is remembered.
  private static var endless: Int64 { 86_400_000 }

  /// Returns the token and TTL if a `SET` acquires a lock. phpredis sends no TTL if PHP has no
  /// `max_execution_time`, so a dead process' lock would never expire.
  static func grant(_ arguments: RequestArguments) -> (token: [UInt8], milliseconds: Int64)? {
    guard arguments.count == 4 || arguments.count == 6 else { return nil }
    var isNew = false
    var time: Int64?
    var index = 3
    while index < arguments.count {
      if arguments.matches(index, "NX") {
        isNew = true
        index += 1
      } else if index + 1 < arguments.count, let number = arguments.integer(index + 1), number > 0,
        number < 1 << 40
      {
        if arguments.matches(index, "PX") { time = number }
        if arguments.matches(index, "EX") { time = number * 1000 }
        index += 2
      } else {
        return nil
      }
    }
    guard isNew else { return nil }
    return (Array(arguments[2]), time ?? Self.endless)
  }
}
