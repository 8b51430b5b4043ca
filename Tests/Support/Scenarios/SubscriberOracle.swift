// SPDX-License-Identifier: Apache-2.0

// A subscriber misses messages only while its subscription is being restored.
extension ScenarioRun {
  /// How long messages may be accepted and missed after the daemon has seen a connection close.
  private static let gapMillisecondsMax: Int64 = 1500

  var subscriberFindings: [Finding] {
    let accepted = exchanges.filter { $0.kind == .publish && $0.succeeded }
    guard let first = accepted.firstIndex(where: wasDelivered),
      let last = accepted.lastIndex(where: wasDelivered)
    else { return [Finding(.missedMessages, "no message was delivered")] }
    return accepted[first...last].split(whereSeparator: wasDelivered).compactMap { missed in
      guard let start = missed.first?.answered, let end = missed.last?.answered else { return nil }
      let situation = situation(of: nil, during: start...end)
      // It takes a timeout to notice a partition or a silent host.
      let isUnnoticed =
        situation.has { [.silenceMaster, .isolateMaster, .cutHost].contains($0) }
        || situation.mayStopNewMaster && situation.has(.silenceReplica)
      // While no message is accepted, none can be missed.
      let times = missed.compactMap(\.answered)
      let gap = zip(times, times.dropFirst()).reduce(0) { $0 + min($1.1 - $1.0, 200) }
      let isAllowed = !situation.isCalm && (isUnnoticed || gap <= Self.gapMillisecondsMax)
      guard !isAllowed else { return nil }
      return Finding(.missedMessages, "\(missed.count) in \(end - start) ms, from", missed.first)
    }
  }

  private func wasDelivered(_ publish: AppExchange) -> Bool {
    traffic.messages.contains(publish.command.token)
  }
}
