// SPDX-License-Identifier: Apache-2.0

// A routine event pauses each app's writes only briefly, and so does the fault of one replica.
extension ScenarioRun {
  /// The longest time from an app's write until that write or a later one succeeded.
  package var longestPauseMilliseconds: Int64 { longestPause()?.milliseconds ?? 0 }

  var pauseFindings: [Finding] {
    guard let event = scenario.event else { return rounds.indices.compactMap(pauseForReplica) }
    guard scenario.hasPauseLimit, let pause = longestPause(),
      pause.milliseconds > pauseMillisecondsMax + event.unavoidablePauseMilliseconds
    else { return [] }
    return [Finding(.longPause, "\(pause.milliseconds) ms, from", pause.first)]
  }

  /// Whether every app that writes has had a write acknowledged that it sent after `time`.
  package func haveWritesResumed(since time: Int64) -> Bool {
    let writes = exchanges.filter(\.kind.isTimedWrite)
    let served = Set(writes.filter { $0.sent > time && $0.succeeded }.map(\.command.app))
    return writes.allSatisfy { served.contains($0.command.app) }
  }

  /// Plain Redis does not notice a replica's fault, so the defaults must hardly notice it either.
  private func pauseForReplica(inRound index: Int) -> Finding? {
    let (settings, faults) = (scenario.settings, scenario.rounds[index])
    guard settings.derivesDurability, settings.replicas > settings.minReplicasToWrite,
      faults.count == 1, faults[0].kind.impairsReplica,
      !scenario.rounds[..<index].joined().contains(where: \.isPermanent),
      let pause = longestPause(from: rounds[index].start...rounds[index].settled),
      pause.milliseconds > pauseMillisecondsMax(for: faults[0].kind)
    else { return nil }
    return Finding(.longPause, "\(pause.milliseconds) ms for \(faults[0]), from", pause.first)
  }

  /// The table of "The in-sync set" in guides/durability.md.
  private func pauseMillisecondsMax(for fault: Scenario.Fault.Kind) -> Int64 {
    let layout = scenario.layout
    let isOutranked = scenario.settings.replicas > 1 && !layout.priorities.contains(10)
    switch (scenario.mode, fault) {
    case (_, .killReplica): return pauseMillisecondsMax
    case (.sentinel, .isolateReplica) where layout.isQuorumOnOneHost: return .max
    case (.sentinel, _):
      return pauseMillisecondsMax + (isOutranked && fault != .lagReplica ? 0 : 500)
    default:
      return pauseMillisecondsMax + (isOutranked ? 0 : scenario.timers.failureMilliseconds * 3 / 2)
    }
  }

  func longestPause(from period: ClosedRange<Int64> = .min ... .max)
    -> (milliseconds: Int64, first: AppExchange)?
  {
    var longest: (milliseconds: Int64, first: AppExchange)?
    var firstFailures: [Int: AppExchange] = [:]
    for write in exchanges where write.kind.isTimedWrite {
      let first = firstFailures[write.command.app] ?? write
      let milliseconds = (write.answered ?? rounds.last?.end ?? write.sent) - first.sent
      if period.contains(first.sent), milliseconds > longest?.milliseconds ?? 0 {
        longest = (milliseconds, first)
      }
      firstFailures[write.command.app] = Self.isAnswered(write) ? nil : first
    }
    return longest
  }
}
