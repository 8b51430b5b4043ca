// SPDX-License-Identifier: Apache-2.0

/// How much a session command depends on a call. In a cluster, this decides whether the command
/// waits for the call's shard.
package enum CallRole {
  case required
  /// The command continues if the call fails.
  case optional
  /// The call counts or reads logins.
  case statistics
  case globalEpochRead
}

extension SessionKeys {
  /// - Parameter key: The call's first key, if it has any.
  package func role(of call: RedisCall, key: [UInt8]?) -> CallRole {
    if call.isOptional { return .optional }
    if !call.isWrite, call.script == nil, key == globalEpoch { return .globalEpochRead }
    return key.flatMap { name(in: $0, "stats:") } == nil ? .required : .statistics
  }
}
