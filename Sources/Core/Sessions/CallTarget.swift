// SPDX-License-Identifier: Apache-2.0

/// Which masters of a cluster execute a ``RedisCall``.
package enum CallTarget: Sendable, Equatable {
  /// The owner of this key's hash slot, which all the call's keys share.
  case key([UInt8])
  /// An `MGET` of these keys, which may be in different slots.
  case keys([[UInt8]])
  /// The targets of pipelined reads, in order. See ``RedisCall/separated``.
  case pipeline([CallTarget])
  /// Every master that the session command depends on. Their replies are joined as text.
  case usedShards
  /// A `SCAN` of all masters.
  case scan(cursor: [UInt8], options: [[UInt8]])
  case anyShard
}
