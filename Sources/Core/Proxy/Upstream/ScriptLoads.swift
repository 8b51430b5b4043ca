// SPDX-License-Identifier: Apache-2.0
import DequeModule

/// The scripts that one master was given, and those that are on their way to it.
struct ScriptLoads {
  /// Above this count they are all forgotten, and loaded again when they are next called.
  private static let loadedMax = 4096

  private var loaded: Set<ScriptDigest> = []
  /// For each connection, the unanswered loads with the ``InFlightQueue/answeredCount`` at which
  /// their replies are due.
  private var loading: [LinkID: Deque<(number: UInt64, digest: ScriptDigest)>] = [:]

  func isLoaded(_ digest: ScriptDigest) -> Bool { loaded.contains(digest) }

  func isLoading(_ digest: ScriptDigest, on link: LinkID) -> Bool {
    loading[link]?.contains { $0.digest == digest } ?? false
  }

  mutating func sent(_ digest: ScriptDigest, on link: LinkID, number: UInt64) {
    loaded.remove(digest)
    loading[link, default: []].append((number, digest))
  }

  /// Notes the reply to one of the daemon's own commands. An error also ends a load, so that it is
  /// not repeated for every call.
  mutating func answered(on link: LinkID, number: UInt64) {
    guard let first = loading[link]?.first, first.number == number else { return }
    loading[link]?.removeFirst()
    if loading[link]?.isEmpty == true { loading[link] = nil }
    noteLoaded(first.digest)
  }

  mutating func noteLoaded(_ digest: ScriptDigest) {
    if loaded.count >= Self.loadedMax { loaded.removeAll() }
    loaded.insert(digest)
  }

  mutating func forgetLoaded() { loaded = [] }

  mutating func connectionLost(_ link: LinkID) { loading[link] = nil }
}
