// SPDX-License-Identifier: Apache-2.0

import Glibc

/// What the kernel knows about one query, from its socket's state before and after it.
struct QueryTiming {
  /// Linux holds an acknowledgment back for this long, in the hope of sending it with the reply.
  private static let delayedAcknowledgmentMilliseconds: Int64 = 40
  /// The kernel counts some times in ticks of up to this length.
  private static let tickMilliseconds: Int64 = 10

  /// Without the time that this process took to write and to read.
  let durationMilliseconds: Int64
  /// The part of the duration that the network may have caused.
  let networkMilliseconds: Int64

  init(elapsedMilliseconds: Int64, before: tcp_info, after: tcp_info, wasRetransmitted: Bool) {
    let sent = wasRetransmitted ? Int64.max : Int64(after.tcpi_last_data_sent)
    let duration = max(0, min(elapsedMilliseconds, sent) - Int64(after.tcpi_last_data_recv))
    // The query's acknowledgment has moved the smoothed round trip by an eighth (RFC 6298).
    let acknowledged = (8 * Int64(after.tcpi_rtt) - 7 * Int64(before.tcpi_rtt)) / 1000
    // An acknowledgment ahead of the reply shows that the query waited for the process.
    let wasAhead = !wasRetransmitted && acknowledged + Self.tickMilliseconds < duration
    durationMilliseconds = duration
    networkMilliseconds =
      wasAhead ? max(0, acknowledged - Self.delayedAcknowledgmentMilliseconds) : duration
  }
}
