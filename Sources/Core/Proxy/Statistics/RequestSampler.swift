// SPDX-License-Identifier: Apache-2.0
import Sessions

/// Derives the numbers of requests and writes from ``Traffic/commands``, so that a successful
/// request needs no separate counter.
struct RequestSampler {
  private enum Kind {
    /// Answered without Redis, so it says nothing about Redis' health.
    case local
    case read, write
  }

  /// By command index, with unknown commands last.
  private static let kinds: [Kind] = CommandTable.standard.specs.map(kind(of:)) + [.write]

  private static func kind(of spec: CommandSpec) -> Kind {
    switch spec.route {
    case .local, .refused, .forbidden: .local
    case .pass, .pinned, .pinnedOnly: spec.isWrite ? .write : .read
    case .session(let kind):
      kind != .get && SessionCommand.all.contains { $0.kind == kind && $0.isWrite } ? .write : .read
    }
  }

  private(set) var sampledMilliseconds = Int64.min / 2
  private var requests: UInt64 = 0
  private var writes: UInt64 = 0

  /// Adds the requests since the last sample to `recent`.
  mutating func sample(_ commands: [UInt64], into recent: inout RecentRequests, at now: Int64) {
    var (allRequests, allWrites): (UInt64, UInt64) = (0, 0)
    for (kind, count) in zip(Self.kinds, commands) where count > 0 && kind != .local {
      allRequests += count
      if kind == .write { allWrites += count }
    }
    // The count of a requeued command falls until it is dispatched again.
    (allRequests, allWrites) = (max(allRequests, requests), max(allWrites, writes))
    recent.addRequests(allRequests - requests, writes: allWrites - writes, at: now)
    (requests, writes, sampledMilliseconds) = (allRequests, allWrites, now)
  }
}
