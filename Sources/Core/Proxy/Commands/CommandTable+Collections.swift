// SPDX-License-Identifier: Apache-2.0

extension CommandTable {
  static let listRows: [CommandRow] = [
    .read("LINDEX", 3, .one),
    .lookup("LLEN", 2, .one),
    .read("LPOS", -3, .one),
    .read("LRANGE", 4, .one),

    // A second run would push or pop again.
    .write("LINSERT", 5, .once, .one),
    .write("LMOVE", 5, .once, .two),
    .write("LMPOP", -4, .once, .counted),
    .write("LPOP", -2, .once, .one),
    .write("LPUSH", -3, .once, .one),
    .write("LPUSHX", -3, .once, .one),
    .write("LREM", 4, .once, .one),
    // These address by index, and another client's push can shift the elements between two runs.
    .write("LSET", 4, .once, .one),
    // `LTRIM key 1 -1` removes one element each time.
    .write("LTRIM", 4, .once, .one),
    .write("RPOP", -2, .once, .one),
    .write("RPOPLPUSH", 3, .once, .two),
    .write("RPUSH", -3, .once, .one),
    .write("RPUSHX", -3, .once, .one),

    .blocking("BLMOVE", 6, .two),
    .blocking("BLMPOP", -5, .countedAtTwo),
    .blocking("BLPOP", -3, .allButLast),
    .blocking("BRPOP", -3, .allButLast),
    .blocking("BRPOPLPUSH", 4, .two),
  ]

  static let setRows: [CommandRow] = [
    .lookup("SCARD", 2, .one),
    .read("SDIFF", -2, .all),
    .read("SINTER", -2, .all),
    .read("SINTERCARD", -3, .counted),
    .lookup("SISMEMBER", 3, .one),
    .read("SMEMBERS", 2, .one),
    .read("SMISMEMBER", -3, .one),
    .read("SRANDMEMBER", -2, .one),
    .read("SSCAN", -3, .one, by: .scan),
    .read("SUNION", -2, .all),

    .adding("SADD", -3),
    .write("SREM", -3, .settling, .one),
    .write("SDIFFSTORE", -3, .settling, .all, by: .destination),
    .write("SINTERSTORE", -3, .settling, .all, by: .destination),
    .write("SUNIONSTORE", -3, .settling, .all, by: .destination),
    // The reply tells exactly one client that it moved the member.
    .write("SMOVE", 4, .once, .two),
    .write("SPOP", -2, .once, .one),
  ]

  static let hashRows: [CommandRow] = [
    .lookup("HEXISTS", 3, .one),
    .lookup("HGET", 3, .one),
    .read("HGETALL", 2, .one),
    .read("HKEYS", 2, .one),
    .lookup("HLEN", 2, .one),
    .lookup("HMGET", -3, .one),
    .read("HRANDFIELD", -2, .one),
    .read("HSCAN", -3, .one, by: .scan),
    .read("HSTRLEN", 3, .one),
    .read("HVALS", 2, .one),

    // These keep the other fields, so a retry after a lost DEL would leave a partial hash.
    .adding("HMSET", -4),
    .adding("HSET", -4),
    .write("HDEL", -3, .settling, .one),
    .write("HINCRBY", 4, .once, .one),
    .write("HINCRBYFLOAT", 4, .once, .one),
    .write("HSETNX", 4, .once, .one),

    // Per-field expiry was added in Redis 7.4.
    .read("HEXPIRETIME", -5, .one),
    .read("HPEXPIRETIME", -5, .one),
    .read("HPTTL", -5, .one),
    .read("HTTL", -5, .one),
    .write("HEXPIRE", -6, .settling, .one, by: .expireFields),
    .write("HEXPIREAT", -6, .settling, .one, by: .expireFields),
    .write("HPEXPIRE", -6, .settling, .one, by: .expireFields),
    .write("HPEXPIREAT", -6, .settling, .one, by: .expireFields),
    .write("HPERSIST", -5, .settling, .one),
    // A second run would not find the value that the first one returned.
    .write("HGETDEL", -5, .once, .one),
    .write("HGETEX", -5, .once, .one, by: .getExpire),
    .write("HSETEX", -6, .settling, .one, by: .hashSetExpire),
  ]
}
