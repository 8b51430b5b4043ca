// SPDX-License-Identifier: Apache-2.0

extension CommandRow {
  private static let batchableWrites: Set = [
    "APPEND", "DECR", "DECRBY", "DEL", "EXPIRE", "EXPIREAT", "GETDEL", "GETEX", "GETSET", "HDEL",
    "HINCRBY", "HINCRBYFLOAT", "HMSET", "HSET", "HSETNX", "INCR", "INCRBY", "INCRBYFLOAT", "LPOP",
    "MSET", "PERSIST", "PEXPIRE", "PEXPIREAT", "PFADD", "PSETEX", "PUBLISH", "RPOP", "SADD", "SET",
    "SETBIT", "SETEX", "SETNX", "SREM", "UNLINK", "XACK", "ZREM",
  ]

  /// Whether the command can share a transaction with other commands without any client noticing.
  ///
  /// From Redis 7.2, the clock is frozen in a transaction (`server.c`, `enterExecutionUnit`), and
  /// all versions serve blocked clients only after it (`processCommand`). That rules out scripts,
  /// slow commands, and writes that can create a list or sorted set or add to a stream.
  var isBatchable: Bool { isLookup || Self.batchableWrites.contains(name) }

  /// Whether the command is a batchable write whose status or number is only an acknowledgement,
  /// whatever its arguments are. Such replies share their ``ReplyFacts``, so they can be held
  /// together.
  var isPlainWrite: Bool {
    Self.batchableWrites.contains(name) && rule != .publish
      && !ReplyContent.dataCommands.contains(name)
  }
}
