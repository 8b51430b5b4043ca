// SPDX-License-Identifier: Apache-2.0
import Synchronization

/// Remembers which data a host has returned under each session version. Its workers share it.
///
/// A read can see a write that a failover discards. The next write then gets the same version, and
/// the reader's `VERSION` would overwrite it.
package final class VersionReads: Sendable {
  struct Read {
    var digest: UInt64
    var milliseconds: Int64
    /// The host has returned different data under this version, so no data can satisfy it.
    var isReused = false

    func differs(from digest: UInt64) -> Bool { isReused || self.digest != digest }
  }

  private struct State {
    /// Keyed by a hash of the session and the version. When full, it replaces `previous`.
    var recent: [Int: Read] = [:]
    var previous: [Int: Read] = [:]
    var changeMilliseconds = Int64.min / 2

    subscript(key: Int) -> Read? { recent[key] ?? previous[key] }

    func precedesFailover(_ read: Read, at now: Int64) -> Bool {
      now - changeMilliseconds < checkPeriodMilliseconds
        && read.milliseconds <= changeMilliseconds + workerLagMilliseconds
    }
  }

  private static let recentCountMax = 24_000
  /// Longer than any web request keeps a version.
  private static let checkPeriodMilliseconds: Int64 = 600_000
  /// Workers do not switch to a new master at the same moment.
  private static let workerLagMilliseconds: Int64 = 1000

  private let state = Mutex(State())
  private let changes = Atomic(0)

  package init() {}

  var changeCount: Int { changes.load(ordering: .acquiring) }

  package func masterChanged(at now: Int64) {
    state.withLock { $0.changeMilliseconds = max($0.changeMilliseconds, now) }
    changes.add(1, ordering: .releasing)
  }

  func read(of session: [UInt8], version: Int64) -> Read? {
    let key = Self.key(session, version)
    return state.withLock { $0[key] }
  }

  /// Whether the read may have come from a master that was recently replaced.
  func precedesFailover(_ read: Read, at now: Int64) -> Bool {
    changeCount > 0 && state.withLock { $0.precedesFailover(read, at: now) }
  }

  /// Records a read. Marks the version as reused if it had different data before a failover.
  func record(_ session: [UInt8], version: Int64, digest: UInt64, at now: Int64) {
    let key = Self.key(session, version)
    state.withLock { state in
      var read = Read(digest: digest, milliseconds: now)
      if let former = state[key], former.differs(from: digest),
        state.precedesFailover(former, at: now)
      {
        (read.milliseconds, read.isReused) = (former.milliseconds, true)
      }
      if state.recent.count >= Self.recentCountMax {
        (state.previous, state.recent) = (state.recent, [:])
      }
      state.recent[key] = read
    }
  }

  private static func key(_ session: [UInt8], _ version: Int64) -> Int {
    var hasher = Hasher()
    session.withUnsafeBytes { hasher.combine(bytes: $0) }
    hasher.combine(version)
    return hasher.finalize()
  }
}
