// SPDX-License-Identifier: Apache-2.0
import Synchronization

/// Remembers which data a host has returned under each session version. Its workers share it.
///
/// A read can see a write that a failover discards. The next write then gets the same version, and
/// the reader's `VERSION` would overwrite it.
package final class VersionReads: Sendable {
  private struct Read {
    var digest: UInt64
    var milliseconds: Int64
    var isReused = false
  }

  private struct State {
    /// By the hash of the session and the version. A full generation replaces the previous one.
    var recent: [Int: Read] = [:]
    var previous: [Int: Read] = [:]
    var changeMilliseconds = Int64.min / 2

    /// Returns nil unless the read may have come from a former master.
    func doubtful(_ key: Int, at now: Int64) -> Read? {
      guard now - changeMilliseconds < doubtMilliseconds, let read = recent[key] ?? previous[key]
      else { return nil }
      return read.milliseconds <= changeMilliseconds + workerLagMilliseconds ? read : nil
    }
  }

  private static let generationSize = 24_000
  /// Longer than any web request keeps a version.
  private static let doubtMilliseconds: Int64 = 600_000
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

  func isInDoubt(_ session: [UInt8], version: Int64, at now: Int64) -> Bool {
    state.withLock { $0.doubtful(Self.key(session, version), at: now) != nil }
  }

  /// Returns whether this version has also stood for other data.
  @discardableResult
  func record(_ session: [UInt8], version: Int64, digest: UInt64, at now: Int64) -> Bool {
    let key = Self.key(session, version)
    return state.withLock { state in
      var read = Read(digest: digest, milliseconds: now)
      if let former = state.doubtful(key, at: now), former.isReused || former.digest != digest {
        (read.milliseconds, read.isReused) = (former.milliseconds, true)
      }
      if state.recent.count >= Self.generationSize {
        (state.previous, state.recent) = (state.recent, [:])
      }
      state.recent[key] = read
      return read.isReused
    }
  }

  private static func key(_ session: [UInt8], _ version: Int64) -> Int {
    var hasher = Hasher()
    session.withUnsafeBytes { hasher.combine(bytes: $0) }
    hasher.combine(version)
    return hasher.finalize()
  }
}

extension Procedure {
  /// Makes the session skip a version that a failover has discarded, so that a write which requires
  /// that version meets an ordinary conflict.
  mutating func skipIfDiscarded(_ version: Int64?, of session: [UInt8], then next: @escaping Next)
    -> SessionStep
  {
    guard let version, let reads = context.reads,
      reads.isInDoubt(session, version: version, at: flow.nowMilliseconds)
    else { return next(&self) }
    let key = keys.session(session)
    return runWithEpochs {
      RedisCall(SessionScript.current, [key], $0.arguments, .read)
    } then: { work, answer in
      let digest = StoredData(bytes: answer.bytes(1) ?? [], expandedBytes: nil).digest
      guard answer.word == .ok, let current = answer.integer(0), current <= version,
        current < version
          || reads.record(session, version: version, digest: digest, at: work.flow.nowMilliseconds)
      else { return next(&work) }
      let skip = RedisCall(SessionScript.skipVersion, [key], [bytes(version)])
      return work.run(skip) { work, _ in next(&work) }
    }
  }
}
