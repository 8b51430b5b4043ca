// SPDX-License-Identifier: Apache-2.0

/// When a write is acknowledged.
public enum Durability: Sendable, Equatable {
  /// Replicas that must have a write.
  public enum Replicas: Sendable, Equatable {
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

  var isReplicated: Bool {
    switch self {
    case .async: false
    case .replicated: true
    }
  }

  /// The syntax of `HOLDFAST.DURABILITY`.
  var text: String {
    switch self {
    case .async: "ASYNC"
    case .replicated(.all, let timeout): "REPLICATED REPLICAS ALL TIMEOUT \(timeout)"
    case .replicated(.count(let count), let timeout):
      "REPLICATED REPLICAS \(count) TIMEOUT \(timeout)"
    }
  }
}
