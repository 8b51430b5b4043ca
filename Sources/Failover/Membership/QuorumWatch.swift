// SPDX-License-Identifier: Apache-2.0

/// Logs when too few sentinels have been alive for a while, and when there are enough again.
struct QuorumWatch {
  private var shortage: (since: Int64, isLogged: Bool)?

  var isShort: Bool { shortage != nil }

  mutating func update(_ input: TrackerInput, _ effects: inout Effects) {
    let (alive, needed) = (input.sentinels.aliveIDs.count, input.sentinels.neededCount(input.votes))
    guard alive < needed else {
      if shortage?.isLogged == true { effects.log(.quorumRestored(alive: alive, needed: needed)) }
      shortage = nil
      return
    }
    let (since, isLogged) = shortage ?? (input.now, false)
    let isDue = input.now - since >= input.configuration.hopelessAfterMilliseconds
    if isDue, !isLogged { effects.log(.quorumLost(alive: alive, needed: needed)) }
    shortage = (since, isLogged || isDue)
  }
}
