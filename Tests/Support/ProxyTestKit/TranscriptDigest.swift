// SPDX-License-Identifier: Apache-2.0
import Foundation
import Proxy
import Sessions
import Synchronization
import Testing

/// A running hash of one rig's bytes and actions, to show that a refactoring changes no behavior.
///
/// With `HOLDFAST_DIGESTS=1` and `SWIFT_DETERMINISTIC_HASHING=1`, the test process prints one
/// `digest` line per test when it exits. Compare these lines between two builds.
struct TranscriptDigest {
  private struct Total {
    var rigs = 0
    var events = 0
    var sum = 0
  }

  private static let totals = Mutex<[String: Total]>([:])
  private static let isEnabled: Bool = {
    guard ProcessInfo.processInfo.environment["HOLDFAST_DIGESTS"] == "1" else { return false }
    atexit { TranscriptDigest.printTotals() }
    return true
  }()

  private let test: String
  private var hash = 0

  /// Returns nil unless digests are enabled.
  init?() {
    guard Self.isEnabled else { return nil }
    test = Test.current?.name ?? "unknown"
    Self.totals.withLock { [test] in $0[test, default: Total()].rigs += 1 }
  }

  mutating func add(_ bytes: some Sequence<UInt8>, to channel: Int) {
    var hasher = Hasher()
    hasher.combine(hash)
    hasher.combine(channel)
    Array(bytes).withUnsafeBytes { hasher.combine(bytes: $0) }
    hash = hasher.finalize()
    // A sum does not depend on the order in which a test's rigs run.
    Self.totals.withLock { [test, hash] in
      $0[test, default: Total()].events += 1
      $0[test, default: Total()].sum &+= hash
    }
  }

  private static func describe(_ pending: PendingRevocation) -> String {
    let epoch = pending.epoch.map { [$0.user, $0.former, $0.current, $0.spared] } ?? []
    return "\(pending.handles) \(pending.user) \(epoch) \(pending.delayMilliseconds)"
  }

  mutating func add(_ action: Action) {
    // These descriptions leave out the payload's type name, which a refactoring may change.
    let text =
      switch action {
      case .note(let note): "\(note)"
      case .deny(let pending): "deny \(Self.describe(pending))"
      case .allow(let pending): "allow \(Self.describe(pending))"
      default: "\(action)"
      }
    add(text.utf8, to: .max)
  }

  private static func printTotals() {
    for (test, total) in totals.withLock({ $0 }).sorted(by: { $0.key < $1.key }) {
      print("digest \(test) rigs=\(total.rigs) events=\(total.events) \(total.sum)")
    }
  }
}
