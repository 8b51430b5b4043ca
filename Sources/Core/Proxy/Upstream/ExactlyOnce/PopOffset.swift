// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Where a blocking pop lies in the replication stream, which can prove that a new master lacks it.
///
/// A pop cannot block in a transaction, so it has no ``Stamp``. Instead, `INFO` is sent with it.
/// If the pop does not block, Redis executes that read next, and reports the offset at which the
/// pop ends. Otherwise the read runs in the same event-loop iteration as the pop and the write that
/// woke it (`blocked.c`, `processUnblockedClients`), so no replica has acknowledged either of them.
final class PopOffset {
  /// A longer pop might not reach Redis in one packet with `INFO`.
  static let commandBytesMax = 1024
  /// The size of the shortest write that wakes a client, `MOVE "" 1`, and of the shortest pop.
  private static let wakeAndPopBytesMin: UInt64 = 27 + 20

  /// The pop's number, as counted by ``InFlightQueue/answeredCount``.
  let number: UInt64
  /// When the pop times out.
  let untilMilliseconds: Int64
  let lookups: Lookups
  var answered: Instant?
  /// A replica of this history that has not reached this offset lacks the pop.
  private(set) var bound: (replicationID: String, offset: UInt64)?

  init(number: UInt64, untilMilliseconds: Int64, lookups: Lookups) {
    (self.number, self.untilMilliseconds, self.lookups) = (number, untilMilliseconds, lookups)
  }

  /// Handles the old master's reply to `INFO`. A reply that arrives later than the pop's reply
  /// proves nothing, because `CLIENT PAUSE` may have delayed it.
  func receive(_ reply: UnsafeRawBufferPointer, at now: Instant) {
    guard answered == now, let progress = ReplicationProgress(reply),
      let acknowledged = progress.replicas.compactMap(\.offset).max(),
      acknowledged < progress.offset,
      let id = RESPValue(reply: reply)?.infoField("master_replid")
    else { return }
    bound = (id, acknowledged + min(progress.offset - acknowledged, Self.wakeAndPopBytesMin))
  }

  /// Interprets a new master's reply to `INFO`. Its `second_repl_offset` is the first byte that
  /// it did not receive from the old master (`replication.c`, `shiftReplicationId`).
  func finding(in info: RESPValue) -> Stamp.Finding {
    guard let bound, info.infoField("master_replid2") == bound.replicationID,
      let firstMissing = info.infoField("second_repl_offset").flatMap({ UInt64($0) })
    else { return .unknown }
    return firstMissing <= bound.offset ? .absent : .unknown
  }
}
