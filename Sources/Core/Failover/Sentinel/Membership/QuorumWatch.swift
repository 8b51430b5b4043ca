// SPDX-License-Identifier: Apache-2.0

/// Logs when too few voters have been alive for a while, and when there are enough again. The
/// voters are the sentinels, or a cluster's masters.
struct QuorumWatch {
  private var shortage: (since: Int64, isLogged: Bool)?

  var isShort: Bool { shortage != nil }

  mutating func update(_ input: TrackerInput, _ effects: inout Effects) {
    let (alive, needed) = (input.sentinels.aliveIDs.count, input.sentinels.neededCount(input.votes))
    let delay = input.configuration.impossibleAfterMilliseconds
    guard update(isShort: alive < needed, delayMilliseconds: delay, now: input.now) else { return }
    effects.log(
      isShort
        ? .quorumLost(alive: alive, needed: needed) : .quorumRestored(alive: alive, needed: needed))
  }

  /// Returns whether the current state must be logged.
  mutating func update(isShort: Bool, delayMilliseconds: Int64, now: Int64) -> Bool {
    let (since, isLogged) = shortage ?? (now, false)
    guard isShort else {
      shortage = nil
      return isLogged
    }
    let isDue = now - since >= delayMilliseconds
    shortage = (since, isLogged || isDue)
    return isDue && !isLogged
  }
}
