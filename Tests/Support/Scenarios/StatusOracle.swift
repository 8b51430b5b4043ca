// SPDX-License-Identifier: Apache-2.0

// What `holdfast status` reports agrees with what the apps experience.
extension ScenarioRun {
  /// How many samples in a row must disagree, over at least this long. Status may lag by a probe.
  private static let sampleCount = 6
  private static let windowMilliseconds: Int64 = 4000

  var statusFindings: [Finding] {
    var codes: Set<String?> = []
    let tooGood = windows(in: \.isHealthy).compactMap(failure(during:))
      .filter { codes.insert($0.error?.code).inserted }
      .map { Finding(.statusTooGood, "it exited with 0, but no write of a shard succeeded", $0) }
    let tooBad = windows { !$0.isServing }.first(where: wasEveryoneServed(during:)).map {
      Finding(.statusTooBad, "it reported no master during \($0), but all requests succeeded")
    }
    return tooGood + [tooBad].compactMap { $0 }
  }

  /// The shortest periods, one from each sample, that are long enough and have only matching
  /// samples.
  private func windows(in isMatch: (StatusSample) -> Bool) -> [ClosedRange<Int64>] {
    statusSamples.split { !isMatch($0) }.flatMap { samples in
      samples.indices.compactMap { index -> ClosedRange<Int64>? in
        let start = samples[index].time
        let last = samples[index...].dropFirst(Self.sampleCount - 1).first {
          $0.time - start >= Self.windowMilliseconds
        }
        return last.map { start...$0.time }
      }
    }
  }

  /// Returns a failed or waiting write of a group in which no write succeeded.
  private func failure(during window: ClosedRange<Int64>) -> AppExchange? {
    let writes = overlapping(window).filter { $0.kind.storesToken }
    for group in 0..<scenario.shardCount {
      let own = writes.filter { $0.command.group == group && $0.error?.code != "NOSCRIPT" }
      guard !own.contains(where: { $0.succeeded && window.contains($0.answered ?? .max) }),
        let example = own.last(where: { $0.error != nil && window.contains($0.answered ?? .max) })
          ?? own.last
      else { continue }
      return example
    }
    return nil
  }

  private func wasEveryoneServed(during window: ClosedRange<Int64>) -> Bool {
    // After a slot migration, only sessions and locks may still use the source shard.
    let requests = overlapping(window).filter { $0.kind.isTimedWrite || $0.kind == .read }
    return !requests.isEmpty
      && requests.allSatisfy { ($0.succeeded || $0.error?.code == "NOSCRIPT") && $0.waited < 500 }
  }

  private func overlapping(_ window: ClosedRange<Int64>) -> [AppExchange] {
    exchanges.filter { $0.sent <= window.upperBound && $0.answered ?? .max >= window.lowerBound }
  }
}
