// SPDX-License-Identifier: Apache-2.0
import Wording

/// Decides when `holdfast status --wait-redundant` ends. Times are milliseconds since its start.
struct RedundancyWait {
  enum Verdict { case waiting, redundant, timedOut, unsupported }

  /// Longer than the daemon takes to notice a server that was stopped just before the command.
  private static let steadyMilliseconds: Int64 = 3000

  private let limitMilliseconds: Int64
  private var redundantSince: Int64?

  init(seconds: Int) { limitMilliseconds = Int64(seconds) * 1000 }

  /// - Parameter status: Nil if the daemon is unreachable, as it is while its own host starts.
  mutating func observe(_ status: Fields?, at now: Int64) -> Verdict {
    var isRedundant = false
    if let status {
      switch Fields(status["redundancy"]).text("state") {
      case "protected", "lossy": isRedundant = StatusScreen.isHealthy(status)
      case "at-risk": break
      default: return .unsupported
      }
    }
    redundantSince = isRedundant ? redundantSince ?? now : nil
    guard let redundantSince else { return now >= limitMilliseconds ? .timedOut : .waiting }
    return now - redundantSince >= Self.steadyMilliseconds ? .redundant : .waiting
  }

  /// Why the wait continues.
  static func reason(_ status: Fields) -> String {
    if let risk = StatusScreen.risk(status) { return risk }
    return StatusScreen.isHealthy(status)
      ? "confirming that the servers stay up" : StatusScreen().state(status).0
  }
}
