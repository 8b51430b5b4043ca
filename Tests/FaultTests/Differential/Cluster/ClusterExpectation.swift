// SPDX-License-Identifier: Apache-2.0
import RESP

/// What `guides/cluster.md` predicts for one request.
struct ClusterExpectation: Sendable, Equatable {
  /// The slot of each key.
  var slots: [HashSlot] = []
  /// The error code with which the daemon must refuse the request, if any.
  var refusal: String?
  /// Whether the request arrives between `MULTI` and the end of the transaction.
  var isInTransaction = false
  /// The slot of the keys that the connection is watching when the request arrives.
  var watchedSlot: HashSlot?
  /// Whether the transaction so far has keys in several slots.
  var isSplit = false
}
