// SPDX-License-Identifier: Apache-2.0
import TestSupport
import RESP
import RedisLab

/// A plain Redis, and another one behind the daemon: the same is sent to both.
final class ServerPair {
  /// A blocking command's time is up when Redis looks next: by default ten times a second.
  static let configuration = ["hz 500"]

  private let plain: Endpoint
  private let holdfast: Endpoint
  /// Straight to both Redis processes.
  private let direct: [BlockingClient]

  init(plain: Node, behind: Node, daemon: Endpoint) throws {
    self.plain = plain.endpoint
    holdfast = daemon
    direct = try [plain.connectBlocking(), behind.connectBlocking()]
    for script in Script.all {
      for client in direct { _ = try client.command(["SCRIPT", "LOAD", script.text]) }
    }
    for client in direct { _ = try client.command(["FUNCTION", "LOAD", Script.libraries[0]]) }
  }

  /// The first reply that differs and may not; nil where all are alike.
  func firstDifference(of kind: SequenceKind, seed: UInt64) throws -> ReplyDifference? {
    for client in direct { _ = try client.command(["FLUSHALL"]) }
    var versions = try VersionDifferences(server: direct[0])
    var comparison = try SequenceComparison(plain, holdfast, seed: seed) {
      versions.allow($0) || Differences.allow($0, isOpen: kind == .administration)
    }
    return try comparison.firstDifference(in: kind.sequence(seed: seed))?.at(kind.rawValue)
  }
}
