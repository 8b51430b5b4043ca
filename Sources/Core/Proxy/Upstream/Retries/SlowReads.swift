// SPDX-License-Identifier: Apache-2.0

/// Finds the reads and scripts of a lost connection that may have caused its master to hang. A
/// retry would block the next master too.
struct SlowReads: WorkerComponent {
  /// Fast failover and host loss detection end a silence sooner than this.
  private static let hangMilliseconds: Int64 = 2000
  /// Redis replies after a batch of commands, so the cause need not be the oldest unanswered one.
  private static let batchMicroseconds: Int64 = 20_000

  let context: WorkerContext
  let link: Link

  private var isHung: Bool {
    !configuration.retriesSlowReads && now - link.progressMilliseconds >= Self.hangMilliseconds
  }

  /// - Parameter oldest: The connection's first unanswered command.
  func suspects(read command: LostCommand, oldest: LostCommand) -> Bool {
    isHung && command.facts.replay == .read && isInFirstBatch(command, oldest)
      && !reader.isLookup(command.bytes)
  }

  func suspects(script command: LostCommand, oldest: LostCommand) -> Bool {
    isInFirstBatch(command, oldest) && suspectsScript(among: [command.bytes])
  }

  func suspectsScript(among commands: [[UInt8]]) -> Bool {
    isHung && commands.contains { reader.isScript(context.withoutRewrites($0)) }
  }

  private func isInFirstBatch(_ command: LostCommand, _ oldest: LostCommand) -> Bool {
    command.due.kind == .client && command.facts.wasSent
      && command.due.sentMicroseconds - oldest.due.sentMicroseconds <= Self.batchMicroseconds
  }
}
