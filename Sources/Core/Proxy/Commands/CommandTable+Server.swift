// SPDX-License-Identifier: Apache-2.0

extension CommandTable {
  static let serverRows: [CommandRow] = [
    .local("INFO", -1, .info),
    .local("ROLE", 1, .role),
    .local("TIME", 1, .time),
    .read("DBSIZE", 1),
    .read("LASTSAVE", 1),
    .read("LOLWUT", -1),

    CommandRow(
      name: "COMMAND", arity: -1, replay: .read, route: .local(.command), rule: .alone,
      subcommands: [
        .local("COUNT", 2, .commandCount),
        // Redis knows more about commands than this table: redis-cli takes its hints from DOCS.
        .read("DOCS", -2),
        .read("GETKEYS", -3),
        .read("GETKEYSANDFLAGS", -3),
        .read("HELP", 2),
        .local("INFO", -2, .commandInfo),
        CommandRow(
          name: "LIST", arity: -2, replay: .read, route: .local(.commandList), rule: .plainList),
      ]),

    .container(
      "CONFIG", -2, unknown: .local(.unknownSubcommand),
      [
        CommandRow(
          name: "GET", arity: -3, replay: .read, route: .local(.configGet), rule: .configGet),
        .read("HELP", 2),
        .refused(
          "RESETSTAT", 2,
          because: "it resets statistics for all clients; compare two INFO replies instead"),
        .refused(
          "REWRITE", 2, because: "it changes only the current master; edit redis.conf on every node"
        ),
        .refused(
          "SET", -4, .settling, by: .configSet,
          because: "it changes only the current master; edit redis.conf on every node"),
      ]),

    // GETUSER, LIST, USERS and LOG show names and password digests that Redis keeps for others.
    .container(
      "ACL", -2, unknown: .local(.unknownSubcommand),
      [
        .read("CAT", -2),
        .read("DRYRUN", -4),
        .read("GENPASS", -2),
        .read("HELP", 2),
        .read("WHOAMI", 2),
        .refused(
          "DELUSER", -3,
          because: "ACLs are not replicated; manage users directly on every Redis node"),
        .refused(
          "GETUSER", 3, .read, because: "it reveals Redis users; use ACL WHOAMI or ACL DRYRUN"),
        .refused("LIST", 2, .read, because: "it reveals Redis users; use ACL WHOAMI or ACL DRYRUN"),
        .refused(
          "LOAD", 2, because: "ACLs are not replicated; manage users directly on every Redis node"),
        .refused(
          "LOG", -2, because: "it reveals other clients' activity; run it on Redis directly"),
        .refused(
          "SAVE", 2, because: "ACLs are not replicated; manage users directly on every Redis node"),
        .refused(
          "SETUSER", -3,
          because: "ACLs are not replicated; manage users directly on every Redis node"),
        .refused(
          "USERS", 2, .read, because: "it reveals Redis users; use ACL WHOAMI or ACL DRYRUN"),
      ]),

    .container(
      "LATENCY", -2, unknown: .local(.unknownSubcommand),
      [
        .read("DOCTOR", 2),
        .read("GRAPH", 3),
        .read("HELP", 2),
        .read("HISTOGRAM", -2),
        .read("HISTORY", 3),
        .read("LATEST", 2),
        .refused(
          "RESET", -2, because: "it deletes diagnostic data; use LATENCY LATEST to read it"),
      ]),
    .container(
      "MEMORY", -2, unknown: .local(.unknownSubcommand),
      [
        .read("DOCTOR", 2),
        .read("HELP", 2),
        .read("MALLOC-STATS", 2),
        CommandRow(name: "PURGE", arity: 2, replay: .settling, route: .pass),
        .read("STATS", 2),
        .read("USAGE", -3, .afterSubcommand),
      ]),
    .container(
      "SLOWLOG", -2, unknown: .local(.unknownSubcommand),
      [
        .read("GET", -2),
        .read("HELP", 2),
        .read("LEN", 2),
        .refused("RESET", 2, because: "it deletes diagnostic data; use SLOWLOG GET to read it"),
      ]),
    .container(
      "COMMANDLOG", -2, unknown: .local(.unknownSubcommand),
      [
        .read("GET", 4),
        .read("HELP", 2),
        .read("LEN", 3),
        .refused("RESET", 3, because: "it deletes diagnostic data; use COMMANDLOG GET to read it"),
      ]),
    .container(
      "HOTKEYS", -2, unknown: .local(.unknownSubcommand),
      [
        .read("HELP", 2),
        .refused(
          "GET", 2, .read, because: "it reveals every client's keys; run it on Redis directly"),
        .refused(
          "RESET", 2, because: "it deletes diagnostic data; run it on Redis directly"),
        .refused(
          "START", -2, because: "it affects the whole server; run it on Redis directly"),
        .refused("STOP", 2, because: "it affects the whole server; run it on Redis directly"),
      ]),
    .container(
      "BACKUP", -2, unknown: .local(.unknownSubcommand),
      [
        .read("HELP", 2),
        .read("LIST", 2),
        .read("STATUS", 2),
        .refused("ABORT", 2, because: "it affects the whole server; run it on Redis directly"),
        .refused("CLEANUP", 2, because: "it affects the whole server; run it on Redis directly"),
        .refused("SEAL", 2, because: "it affects the whole server; run it on Redis directly"),
        .refused("START", 2, because: "it affects the whole server; run it on Redis directly"),
      ]),
    .container(
      "MODULE", -2, unknown: .local(.unknownSubcommand),
      [
        .read("HELP", 2),
        .read("LIST", 2),
        .refused(
          "LOAD", -3,
          because:
            "it changes only the current master; configure modules in redis.conf on every node"),
        .refused(
          "LOADEX", -3,
          because:
            "it changes only the current master; configure modules in redis.conf on every node"),
        .refused(
          "UNLOAD", 3,
          because:
            "it changes only the current master; configure modules in redis.conf on every node"),
      ]),

    .refused(
      "FLUSHALL", -1, .settling, isWrite: true,
      because: "it can delete every session; use SCAN and UNLINK to delete your own keys"),
    .refused(
      "FLUSHDB", -1, .settling, isWrite: true,
      because: "it can delete every session; use SCAN and UNLINK to delete your own keys"),
    .refused(
      "SWAPDB", 3, isWrite: true,
      because: "it swaps the databases for every client; use SELECT instead"),
    .refused(
      "DEBUG", -2,
      because: "it can block or crash Redis; use OBJECT or MEMORY USAGE to inspect a key"),
    .refused(
      "MONITOR", 1, by: .monitor, because: "it reveals every client's data; use SLOWLOG GET instead"
    ),
    .refused(
      "BGREWRITEAOF", 1, because: "it forks the master; configure persistence in redis.conf"),
    .refused("BGSAVE", -1, because: "it forks the master; configure persistence in redis.conf"),
    .refused(
      "SAVE", 1, because: "it blocks the master; configure persistence in redis.conf"),
    .refused(
      "SHUTDOWN", -1, by: .interrupt,
      because: "it stops the master; use the service manager to stop Redis"),
  ]

  static let replicationRows: [CommandRow] = [
    .refused("FAILOVER", -1, because: "Sentinel chooses the master; use holdfast switchover"),
    .refused("REPLICAOF", 3, because: "Sentinel chooses the master; use holdfast switchover"),
    .refused("SLAVEOF", 3, because: "Sentinel chooses the master; use holdfast switchover"),
    .forbidden(
      "PSYNC", -3, because: "it starts replication; connect replicas to Redis directly"),
    .forbidden(
      "REPLCONF", -1, because: "it is internal to replication; connect replicas to Redis directly"),
    .forbidden(
      "SYNC", 1, because: "it starts replication; connect replicas to Redis directly"),
  ]

  static let clusterRows: [CommandRow] = [
    .local("READONLY", 1, .noCluster),
    .local("READWRITE", 1, .noCluster),
    .local("ASKING", 1, .noCluster),
    CommandRow(
      name: "CLUSTERSCAN", arity: -2, replay: .read, route: .local(.noCluster), keys: .one),
    .forbidden(
      "SFLUSH", -3, isWrite: true, because: "it requires Redis Cluster; delete keys by name"),
    .forbidden(
      "TRIMSLOTS", -5, isWrite: true, because: "it requires Redis Cluster; delete keys by name"),
    .forbidden(
      "RESTORE-ASKING", -4, isWrite: true, keys: .one,
      because: "it requires Redis Cluster; use RESTORE"),
    .container(
      "CLUSTER", -2, unknown: .local(.unknownSubcommand),
      [
        cluster("ADDSLOTS", -3),
        cluster("ADDSLOTSRANGE", -4),
        cluster("BUMPEPOCH", 2),
        cluster("CANCELSLOTMIGRATIONS", 2),
        cluster("COUNT-FAILURE-REPORTS", 3),
        cluster("COUNTKEYSINSLOT", 3),
        cluster("DELSLOTS", -3),
        cluster("DELSLOTSRANGE", -4),
        cluster("FAILOVER", -2),
        cluster("FLUSHSLOT", -3),
        cluster("FLUSHSLOTS", 2),
        cluster("FORGET", 3),
        cluster("GETKEYSINSLOT", 4),
        cluster("GETSLOTMIGRATIONS", 2),
        cluster("HELP", 2),
        cluster("INFO", 2),
        cluster("KEYSLOT", 3),
        cluster("LINKS", 2),
        cluster("MEET", -4),
        cluster("MIGRATESLOTS", -4),
        cluster("MIGRATION", -4),
        cluster("MYID", 2),
        cluster("MYSHARDID", 2),
        cluster("NODES", 2),
        cluster("REPLICAS", 3),
        cluster("REPLICATE", -3),
        cluster("RESET", -2),
        cluster("SAVECONFIG", 2),
        cluster("SET-CONFIG-EPOCH", 3),
        cluster("SETSLOT", -4),
        cluster("SHARDS", 2),
        cluster("SLAVES", 3),
        cluster("SLOT-STATS", -4),
        cluster("SLOTS", 2),
        cluster("SYNCSLOTS", -3),
      ]),
  ]

  /// The socket always looks like a standalone Redis, and clients recognize this error.
  private static func cluster(_ name: String, _ arity: Int16) -> CommandRow {
    .local(name, arity, .noCluster)
  }
}
