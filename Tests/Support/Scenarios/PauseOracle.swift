// SPDX-License-Identifier: Apache-2.0

// A routine event pauses each app's writes only briefly.
extension ScenarioRun {
  /// The longest time from an app's write until that write or a later one succeeded.
  package var longestPauseMilliseconds: Int64 { longestPause?.milliseconds ?? 0 }

  var pauseFindings: [Finding] {
    guard let event = scenario.event, scenario.hasPauseLimit, let pause = longestPause,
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

  private var longestPause: (milliseconds: Int64, first: AppExchange)? {
    var longest: (milliseconds: Int64, first: AppExchange)?
    var firstFailures: [Int: AppExchange] = [:]
    for write in exchanges where write.kind.isTimedWrite {
      let first = firstFailures[write.command.app] ?? write
      let milliseconds = (write.answered ?? rounds.last?.end ?? write.sent) - first.sent
      if milliseconds > longest?.milliseconds ?? 0 { longest = (milliseconds, first) }
      firstFailures[write.command.app] = Self.isAnswered(write) ? nil : first
    }
    return longest
  }
}
