// SPDX-License-Identifier: Apache-2.0

/// A node's answer to one query of the ``SlowNodeDetector``.
package struct NodeSample: Sendable, Equatable {
  package var isMaster: Bool
  /// The replication offset; nil for a replica whose link is down.
  package var offset: UInt64?
  /// From the query to the answer, without this process's own delays.
  package var durationMilliseconds: Int64 = 0
  /// How long a delay the master's own recent work would explain; nil if it is not known.
  package var workMilliseconds: Int64?
  /// The part of the duration that the network may have caused, and not the node's process.
  package var networkMilliseconds: Int64 = 0
  /// A master's recent traffic in both directions; 0 if it was not read.
  package var bytesPerSecond: Int64 = 0
  /// Whether TCP had to repeat the query.
  package var wasRetransmitted = false

  package var mayBeLate: Bool { durationMilliseconds > NodeDelays.answerTolerance }

  package init(isMaster: Bool, offset: UInt64?) {
    (self.isMaster, self.offset) = (isMaster, offset)
  }
}
