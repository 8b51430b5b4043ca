// SPDX-License-Identifier: Apache-2.0

/// The end of a `SESSION.SET` with the option `UNLOCK`, for the lock table.
package struct LockRelease: Sendable {
  /// The equivalent `SESSION.UNLOCK`.
  package let arguments: [[UInt8]]
  /// Whether the write's script has released the lock in Redis.
  package let isExecuted: Bool
}
