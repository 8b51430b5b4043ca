// SPDX-License-Identifier: Apache-2.0

/// Finds the reads that may have caused a master to hang. A retry would block the next master too.
enum SlowReads {
  /// Fast failover and host loss detection end a silence sooner than this.
  static let hangMilliseconds: Int64 = 2000
  /// Redis replies after a batch of commands, so the cause need not be the oldest unanswered one.
  private static let batchMicroseconds: Int64 = 20_000

  /// - Parameter oldest: The first unanswered command of the same connection.
  static func isSuspect(
    _ command: LostCommand, _ reader: CommandReader, oldest: LostCommand,
    silentMilliseconds: Int64
  ) -> Bool {
    command.facts.replay == .read
      && precedesHang(command, oldest: oldest, silentMilliseconds: silentMilliseconds)
      && !reader.isLookup(command.bytes)
  }

  static func precedesHang(_ command: LostCommand, oldest: LostCommand, silentMilliseconds: Int64)
    -> Bool
  {
    silentMilliseconds >= hangMilliseconds && command.due.kind == .client && command.facts.wasSent
      && command.due.sentMicroseconds - oldest.due.sentMicroseconds <= batchMicroseconds
  }
}
