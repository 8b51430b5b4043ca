// SPDX-License-Identifier: Apache-2.0

/// When a write is acknowledged.
package enum Durability: Sendable, Equatable {
  /// Replicas that must have a write.
  package enum Replicas: Sendable, Equatable {
    /// Every replica that Sentinel may promote. With fewer, it may promote one that lacks the
    /// write.
    case all
    /// This many replicas, whichever they are.
    case count(Int)
  }

  /// A write is acknowledged as soon as the master has executed it.
  case async
  /// A write is acknowledged when this many replicas have it, and `UNREPLICATED` if they do not
  /// have it within the timeout.
  case replicated(Replicas, timeoutMilliseconds: Int64)
}
