// SPDX-License-Identifier: Apache-2.0

/// Clients whose password guesses are counted together: those of one user, if the user is known.
package enum GuessSource: Hashable, Sendable {
  /// All clients of the TCP listener.
  case tcp
  /// The processes of this user at the Unix-domain socket.
  case user(UInt32)
}

/// The host-wide rate limit on password guesses.
///
/// Only distinct wrong passwords count, so an app that keeps sending an old password does not lock
/// out other clients.
package struct GuessLimit: Sendable {
  /// What to do with a password that a client sends.
  package enum Verdict: Equatable, Sendable {
    /// Check whether the password is right.
    case look
    /// The password was wrong before.
    case wrong
    /// Do not check the password before this time.
    case wait(untilMilliseconds: Int64)
  }

  private struct Count {
    var second: Int64 = .min
    var wrong = 0
  }

  /// The maximum number of distinct wrong passwords per source and second.
  static let perSecondMax = 20
  private static let sourcesMax = 1024
  private static let knownMax = 256

  private var counts: [GuessSource: Count] = [:]
  /// Wrong passwords by their hash, oldest first.
  private var known: [Int] = []

  /// Creates a limit with no guesses counted.
  package init() {}

  /// - Parameter digest: A per-process hash of the given password and the correct one.
  mutating func verdict(_ source: GuessSource, _ digest: Int, now: Int64) -> Verdict {
    if known.contains(digest) { return .wrong }
    let second = now / 1000
    guard let count = counts[source], count.second == second, count.wrong >= Self.perSecondMax
    else { return .look }
    return .wait(untilMilliseconds: (second + 1) * 1000)
  }

  mutating func wasWrong(_ source: GuessSource, _ digest: Int, now: Int64) {
    if known.count == Self.knownMax { known.removeFirst() }
    known.append(digest)
    let second = now / 1000
    if counts.count >= Self.sourcesMax { counts = counts.filter { $0.value.second == second } }
    var count = counts[source] ?? Count()
    if count.second != second { count = Count(second: second) }
    count.wrong += 1
    counts[source] = count
  }
}
