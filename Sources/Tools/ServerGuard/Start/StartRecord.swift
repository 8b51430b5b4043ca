// SPDX-License-Identifier: Apache-2.0

/// A node's consecutive starts that are not known to have succeeded.
///
/// The guard exits before Redis starts, so only its next run can judge a start: it has failed if
/// the guard runs again soon, or if Redis has written nothing. This works whatever the cause of the
/// failure.
struct StartRecord: Equatable {
  /// A run shorter than this counts as failed, and a shorter series of failures may be transient.
  private static let settlingMilliseconds: Int64 = 10_000
  /// A node that has run for longer than this has started successfully, even if it has saved
  /// nothing.
  private static let loadMillisecondsMax: Int64 = 1_800_000

  private(set) var count: Int64 = 1
  /// The times of the first and the last start, in milliseconds since 1970.
  private var first: Int64
  private var last: Int64
  /// Changes with the data files.
  private(set) var fingerprint: Int64

  /// - Parameter failures: The failed starts before this one.
  init(at now: Int64, fingerprint: Int64, after failures: Self?) {
    (count, first) = ((failures?.count ?? 0) + 1, failures?.first ?? now)
    (last, self.fingerprint) = (now, fingerprint)
  }

  /// Returns the failed starts as of the guard's next run; nil if the last start succeeded, or if a
  /// reboot may have interrupted it.
  func failures(at now: Int64, fingerprint: Int64, bootedAt boot: Int64) -> Self? {
    let limit =
      fingerprint == self.fingerprint ? Self.loadMillisecondsMax : Self.settlingMilliseconds
    guard now - last < limit, first >= boot, last <= now else { return nil }
    var failures = self
    (failures.last, failures.fingerprint) = (now, fingerprint)
    return failures
  }

  /// Whether the failures have lasted too long to be transient. Valid only for a result of
  /// ``failures(at:fingerprint:bootedAt:)``.
  var isPersistent: Bool { count > 1 && last - first >= Self.settlingMilliseconds }

  var text: String { "\(count) \(first) \(last) \(fingerprint)" }

  init?(text: Substring) {
    let numbers = text.split(separator: " ").compactMap { Int64($0) }
    guard numbers.count == 4, numbers[..<3].allSatisfy({ $0 >= 0 && $0 < 1 << 60 }) else {
      return nil
    }
    (count, first, last, fingerprint) = (numbers[0], numbers[1], numbers[2], numbers[3])
  }
}
