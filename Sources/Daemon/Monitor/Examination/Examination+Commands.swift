// SPDX-License-Identifier: Apache-2.0

// The commands that doctor looks for on every node.
extension TopologyMonitor {
  /// The key in `ACL DRYRUN` trials, which execute nothing.
  static let trialKey = "holdfast:doctor"

  /// The data commands that sessions and locks use, each with the number of arguments that it needs
  /// after its key. A test compares this list with the Lua scripts.
  private static let sessionCommands: KeyValuePairs<String, Int> = [
    "DEL": 0, "EXISTS": 0, "GET": 0, "HDEL": 1, "HEXISTS": 1, "HGET": 1, "HINCRBY": 2, "HMGET": 1,
    "HSCAN": 1, "HSET": 2, "MGET": 0, "PEXPIRE": 1, "PEXPIREAT": 1, "PTTL": 0, "SADD": 1, "SET": 1,
    "SISMEMBER": 1, "SMEMBERS": 0, "SREM": 1, "STRLEN": 0, "TYPE": 0, "UNLINK": 0, "ZADD": 2,
    "ZCARD": 0, "ZCOUNT": 2, "ZINCRBY": 2, "ZPOPMIN": 0, "ZRANGE": 2, "ZRANGEBYSCORE": 2, "ZREM": 1,
    "ZREVRANGE": 2, "ZSCAN": 1, "ZSCORE": 1,
  ]

  static var sessionNeeds: [(name: String, command: [String])] {
    sessionCommands.map { name, count in
      (name, [name, trialKey] + [String](repeating: "1", count: count))
    }
  }

  /// The names of all needed commands, without subcommands, which cannot be renamed.
  static var neededCommands: [String] {
    Set((needs + sentinelNeeds).compactMap { $0.command.first }).sorted()
  }
}
