// SPDX-License-Identifier: Apache-2.0

/// A server fault, such as a full memory or disk: the master answers, but requests fail or wait.
package struct MasterTrouble: Sendable, Equatable {
  /// How long after the last rejection the fault counts as ongoing.
  static let pauseMilliseconds: Int64 = 2000
  /// Rejections further apart than this are separate faults. A site may write rarely at night.
  static let sameMilliseconds: Int64 = 60_000

  /// The error from Redis.
  package let text: String
  /// The time of the first rejection, in milliseconds of the monotonic clock.
  package let sinceMilliseconds: Int64
  /// The time of the last rejection.
  package internal(set) var lastMilliseconds: Int64
  /// The number of rejections.
  package internal(set) var count = 1
  /// The master's address, if known.
  package var node: String?

  /// Creates a fault from its first rejection.
  package init(text: String, atMilliseconds now: Int64) {
    self.text = text
    sinceMilliseconds = now
    lastMilliseconds = now
  }

  /// Whether the master has fewer replicas than `min-replicas-to-write`.
  package var isReplicaShortage: Bool { text.hasPrefix("NOREPLICAS") }

  /// Whether a command was rejected in the last minute.
  package func isRecent(atMilliseconds now: Int64) -> Bool {
    now - lastMilliseconds < Self.sameMilliseconds
  }

  /// Whether the fault is ongoing, as far as recent requests show.
  package func lasts(atMilliseconds now: Int64) -> Bool {
    now - lastMilliseconds < Self.pauseMilliseconds
  }
}
