// SPDX-License-Identifier: Apache-2.0

/// The right to start one automatic switchover. It is kept in Redis, so that all daemons together
/// make one attempt at a time, and pause a master only a few times.
package enum SwitchoverTurn {
  /// How long no other attempt may begin.
  static let milliseconds: Int64 = 15_000
  /// How long the holder of the turn may request the failover. The rest of the turn outlasts a
  /// cluster's election.
  package static let startMilliseconds: Int64 = 9000
  static let attemptsMax = 4
  static let attemptsMilliseconds: Int64 = 600_000

  /// This key shares the hash slot of the maintenance key, which the script reads too.
  package static let key = "holdfast:switchover:{\(MasterTracker.maintenanceKey)}"
  package static let granted = "OK"
  package static let taken = "another daemon is switching over"

  /// `DEL` comes first because a script that has begun to write may exceed `maxmemory`.
  private static let script = """
    if redis.call('EXISTS', KEYS[1]) == 1 then return 'maintenance mode is on' end
    if redis.call('EXISTS', KEYS[2]) == 1 then return '\(taken)' end
    local count = tonumber(redis.call('GET', KEYS[3]) or 0)
    if count >= \(attemptsMax) then return 'it was attempted ' .. count .. ' times recently' end
    redis.call('DEL', KEYS[2])
    redis.call('SET', KEYS[2], 1, 'PX', \(milliseconds))
    redis.call('SET', KEYS[3], count + 1, 'PX', \(attemptsMilliseconds))
    return '\(granted)'
    """

  /// The command that returns ``granted``, or why this master must not be replaced now.
  package static func claim(toReplace master: NodeAddress) -> [String] {
    ["EVAL", script, "3", MasterTracker.maintenanceKey, key, "\(key):\(master)"]
  }
}
