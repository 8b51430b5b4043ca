// SPDX-License-Identifier: Apache-2.0

// A subscriber misses messages only while its subscription is being restored. With
// `failover.onLostSubscription: close`, its connection is then closed.
extension ScenarioRun {
  /// How long messages may be accepted and missed after the daemon has seen a connection close.
  private static let gapMillisecondsMax: Int64 = 1500

  var subscriberFindings: [Finding] {
    let accepted = exchanges.filter { $0.kind == .publish && $0.succeeded }
    guard let first = accepted.firstIndex(where: wasDelivered),
      let last = accepted.lastIndex(where: wasDelivered)
    else { return [Finding(.missedMessages, "no message was delivered")] }
    return accepted[first...last].split(whereSeparator: wasDelivered).compactMap { missed in
      let (before, after) = (accepted[missed.startIndex - 1], accepted[missed.endIndex])
      if scenario.settings.closesSubscribers, isSilentGap(between: before, and: after) {
        return Finding(.missedMessages, "\(missed.count) on an open connection, from", missed.first)
      }
      guard let start = missed.first?.answered, let end = missed.last?.answered else { return nil }
      let situation = situation(of: nil, during: start...end)
      // It takes a timeout to notice a partition or a silent host.
      let isUnnoticed =
        situation.has { [.silenceMaster, .isolateMaster, .cutHost].contains($0) }
        || situation.mayStopNewMaster
          && situation.has { $0 == .silenceReplica || $0 == .isolateReplica }
      // While no message is accepted, none can be missed.
      let times = missed.compactMap(\.answered)
      let gap = zip(times, times.dropFirst()).reduce(0) { $0 + min($1.1 - $1.0, 200) }
      let isAllowed = !situation.isCalm && (isUnnoticed || gap <= Self.gapMillisecondsMax)
      guard !isAllowed else { return nil }
      return Finding(.missedMessages, "\(missed.count) in \(end - start) ms, from", missed.first)
    }
  }

  private func isSilentGap(between before: AppExchange, and after: AppExchange) -> Bool {
    // Another shard's loss shows only when that shard returns, so later messages may come first.
    let closedCount =
      scenario.mode == .cluster
      ? traffic.closedSubscriptionCount : traffic.messages[after.command.token]
    return traffic.messages[before.command.token] == closedCount
  }

  private func wasDelivered(_ publish: AppExchange) -> Bool {
    traffic.messages[publish.command.token] != nil
  }
}
