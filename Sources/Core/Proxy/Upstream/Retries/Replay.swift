// SPDX-License-Identifier: Apache-2.0

/// Whether a ``RecoveryVerdict`` sends a command again, which is all that its neighbors depend on.
enum Verdict: Equatable {
  case resend
  /// It may have been executed, and is answered with `UNCERTAIN`.
  case uncertain

  init(_ recovery: RecoveryVerdict) { self = recovery == .resend ? .resend : .uncertain }
}

/// The facts that decide whether an unanswered command is retried.
struct Unanswered {
  let client: SlotID<Client>
  var replay: ReplayClass
  let isWrite: Bool
  /// Whether its last byte was handed to the connection; if not, it was not executed.
  var wasSent: Bool
  var keys: KeyHashes
  /// The keys whose values determine its reply or what it stores elsewhere.
  var sources: KeyHashes
  var effect = WriteEffect.other
  var retryReply = RetryReply.mayDiffer
  var evidence = RecoveryEvidence()
}

/// Gives each command of an abandoned link its ``RecoveryVerdict``, so that retries keep their
/// order.
enum Replay {
  /// - Parameter behind: Lost writes that the same clients sent after `commands`. The writes among
  ///   `commands` are added.
  static func verdicts(
    _ commands: [Unanswered], policy: ProxyConfiguration.ReplayPolicy,
    behind: inout [SlotID<Client>: WritesBehind]
  ) -> [RecoveryVerdict] {
    var verdicts = [RecoveryVerdict](repeating: .resend, count: commands.count)
    // From the last to the first: the verdict depends on later writes of the same client.
    for index in commands.indices.reversed() {
      let command = commands[index]
      // Running a guarded command again cannot change what its first run did.
      let isExempt = command.wasSent && command.replay == .guarded
      verdicts[index] = command.evidence.recoveryVerdict(
        isRepeatable: isRepeatable(command, policy),
        isSuperseded: !isExempt && behind[command.client]?.supersedes(command) == true)
      if command.wasSent, !command.evidence.provesNoEffect, verdicts[index] != .awaitLookup {
        behind[command.client, default: WritesBehind()].add(command, Verdict(verdicts[index]))
      }
    }
    return verdicts
  }

  static func verdicts(
    _ commands: [Unanswered], policy: ProxyConfiguration.ReplayPolicy
  ) -> [Verdict] {
    var behind: [SlotID<Client>: WritesBehind] = [:]
    return verdicts(commands, policy: policy, behind: &behind).map(Verdict.init)
  }

  /// For each of one client's commands, whether a later one may have changed its keys.
  static func areChangedLater(_ commands: [Unanswered]) -> [Bool] {
    var later = KeyHashes.none
    let reversed: [Bool] = commands.reversed().map { command in
      defer { if command.isWrite, command.wasSent { later.formUnion(command.keys) } }
      return later.mayTouch(command.keys)
    }
    return reversed.reversed()
  }

  enum Reordering {
    case harmless
    /// The later command only reads, so it runs again after the earlier one.
    case repeatLater
    /// The earlier command cannot be retried.
    case endEarlier
  }

  /// Decides what happens if a node has declined a command, and executed a later one.
  static func reordering(of earlier: Unanswered, by later: Unanswered) -> Reordering {
    guard later.isWrite, later.replay != .read else {
      return earlier.isWrite && earlier.keys.mayTouch(later.sources) ? .repeatLater : .harmless
    }
    return WritesBehind(executed: later).supersedes(earlier) ? .endEarlier : .harmless
  }

  private static func isRepeatable(
    _ command: Unanswered, _ policy: ProxyConfiguration.ReplayPolicy
  ) -> Bool {
    switch command.replay {
    case .read, .absolute, .guarded: true
    case .settling: !command.wasSent || policy == .standard
    case .once: !command.wasSent
    }
  }
}

/// The writes that one client sent after a command, and that may have been executed.
struct WritesBehind {
  private var all = KeyHashes.none
  /// Keys of the writes that are not retried.
  private var final = KeyHashes.none
  /// Keys of the session commands' writes, which take effect once however often they are retried.
  private var guarded = KeyHashes.none
  private var retried: [WriteEffect: KeyHashes] = [:]
  /// Keys that these writes read.
  private var sources = KeyHashes.none

  init() {}

  /// One write that is known to have been executed.
  init(executed write: Unanswered) { add(write, .uncertain) }

  mutating func add(_ command: Unanswered, _ verdict: Verdict) {
    guard command.isWrite, command.replay != .read else { return }
    sources.formUnion(command.sources)
    guard verdict == .resend else { return addFinal(command.keys) }
    all.formUnion(command.keys)
    if command.replay != .guarded {
      retried[command.effect, default: .none].formUnion(command.keys)
    } else if command.keys != .any {
      guarded.formUnion(command.keys)
    }
  }

  mutating func addFinal(_ keys: KeyHashes) {
    all.formUnion(keys)
    final.formUnion(keys)
  }

  /// The one rule for lost, rejected, redirected and held commands: a command is not retried if a
  /// later write reads or changes its keys. The only exception is an idempotent write whose later
  /// writes are all retried after it and leave the same result (``WriteEffect/mayPrecede(_:)``).
  func supersedes(_ command: Unanswered) -> Bool {
    if all.mayTouch(command.sources) { return true }
    guard command.isWrite else { return false }
    if final.mayTouch(command.keys) || sources.mayTouch(command.keys) { return true }
    switch command.replay {
    case .read, .once: return all.mayTouch(command.keys)
    case .guarded: return guarded.mayTouch(command.keys)
    case .absolute, .settling:
      return retried.contains {
        !command.effect.mayPrecede($0.key) && $0.value.mayTouch(command.keys)
      }
    }
  }
}
