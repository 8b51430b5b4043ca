// SPDX-License-Identifier: Apache-2.0
import Sessions

extension CommandTable {
  /// `SESSION` commands validate their own arguments.
  static let sessionRows = SessionCommand.all.map { command in
    CommandRow(name: command.name, arity: -1, replay: .read, route: .session(command.kind))
  }

  static let connectionRows: [CommandRow] = [
    .local("AUTH", -2, .auth),
    .local("ECHO", 2, .echo),
    .local("HELLO", -1, .hello),
    .local("HOLDFAST.CLIENTS", 1, .console),
    .local("HOLDFAST.CLUSTER", -2, .console),
    .local("HOLDFAST.CONFIG", -1, .console),
    .local("HOLDFAST.DOCTOR", -1, .console),
    .local("HOLDFAST.DRILL", -2, .console),
    .local("HOLDFAST.EVENTS", -1, .console),
    .local("HOLDFAST.HELP", 1, .console),
    .local("HOLDFAST.LOCKS", 1, .holdfastLocks),
    .local("HOLDFAST.METRICS", 1, .console),
    .local("HOLDFAST.RELOAD", 1, .console),
    .local("HOLDFAST.STATUS", 1, .console),
    .local("HOLDFAST.TOP", 1, .console),
    .local("HOLDFAST.WATCH", -1, .console),
    .local("HOLDFAST.PING", 1, .holdfastPing),
    .local("HOLDFAST.DURABILITY", -1, .holdfastDurability),
    .local("HOLDFAST.FAILOVERS", -1, .holdfastFailovers),
    .local("PING", -1, .ping),
    .local("QUIT", -1, .quit),
    .local("RESET", 1, .reset),
    .local("SELECT", 2, .select),
    .container(
      "CLIENT", -2,
      // A future subcommand may change the connection's state, which other clients share.
      unknown: .local(.unknownSubcommand),
      [
        .read("HELP", 2),
        .local("CAPA", -3, .clientCapa),
        .local("GETNAME", 2, .clientGetName),
        .local("ID", 2, .clientID),
        .local("INFO", 2, .clientInfo),
        .local("NO-EVICT", 3, .clientNoEvict),
        .local("NO-TOUCH", 3, .clientNoTouch),
        .local("REPLY", 3, .clientReply),
        .local("SETINFO", 4, .clientSetInfo),
        .local("SETNAME", 3, .clientSetName),
        .local("UNPAUSE", 2, .clientUnpause),
        .state("TRACKING", -3, .pinned(.tracking), by: .tracking),
        .state("CACHING", 3, .pinnedOnly(.caching)),
        .state("GETREDIR", 2, .pinnedOnly(.redirection)),
        .state("TRACKINGINFO", 2, .pinnedOnly(.trackingInfo)),
        .local("LIST", -2, .clientList),
        .forbidden(
          "IMPORT-SOURCE", 3, because: "connections to Redis are shared; run it on Redis directly"),
        .forbidden(
          "KILL", -3, because: "connections to Redis are shared; use QUIT to close your own"),
        .forbidden(
          "PAUSE", -3, because: "it would pause every client; run it on Redis directly"),
        .forbidden(
          "UNBLOCK", -3, because: "client IDs differ from those in Redis; use a timeout instead"
        ),
      ]),
  ]

  static let transactionRows: [CommandRow] = [
    .state("MULTI", 1, .pinned(.transaction)),
    .state("WATCH", -2, .pinned(.watch), .all),
    .state("DISCARD", 1, .pinnedOnly(.discard)),
    .state("EXEC", 1, .pinnedOnly(.exec)),
    .state("UNWATCH", 1, .pinnedOnly(.unwatch)),
  ]

  static let publishingRows: [CommandRow] = [
    // Subscribers would get a message twice.
    .write("PUBLISH", 3, .once, by: .publish),
    .write("SPUBLISH", 3, .once, .one, by: .publish),
    .state("PSUBSCRIBE", -2, .pinned(.subscription)),
    .state("SSUBSCRIBE", -2, .pinned(.subscription), .all),
    .state("SUBSCRIBE", -2, .pinned(.subscription)),
    .state("PUNSUBSCRIBE", -1, .pinnedOnly(.unsubscribe)),
    .state("SUNSUBSCRIBE", -1, .pinnedOnly(.unsubscribe), .all),
    .state("UNSUBSCRIBE", -1, .pinnedOnly(.unsubscribe)),
    .container(
      "PUBSUB", -2,
      [
        .read("CHANNELS", -2),
        .read("HELP", 2),
        .read("NUMPAT", 2),
        .read("NUMSUB", -2),
        .read("SHARDCHANNELS", -2),
        .read("SHARDNUMSUB", -2),
      ]),
  ]

  static let scriptingRows: [CommandRow] = [
    .read("EVALSHA_RO", -3, .countedAtTwo, by: .script),
    .read("EVAL_RO", -3, .countedAtTwo, by: .script),
    .read("FCALL_RO", -3, .countedAtTwo, by: .script),
    // A script may not be idempotent.
    .write("EVAL", -3, .once, .countedAtTwo, by: .script),
    .write("EVALSHA", -3, .once, .countedAtTwo, by: .script),
    .write("FCALL", -3, .once, .countedAtTwo, by: .script),
    // A future subcommand may affect the scripts of all clients.
    .container(
      "SCRIPT", -2, unknown: .local(.unknownSubcommand),
      [
        .read("EXISTS", -3),
        .read("HELP", 2),
        .read("SHOW", 3),
        // The reply is the digest, whether or not the script was already loaded. It is not
        // replicated.
        CommandRow(name: "LOAD", arity: 3, replay: .absolute, route: .pass, rule: .script),
        .forbidden(
          "DEBUG", -3, because: "it would block a shared connection; run it on Redis directly"),
        .refused(
          "FLUSH", -2, .settling,
          because: "all clients share the script cache; use SCRIPT LOAD to add new scripts"),
        .refused(
          "KILL", 2, by: .interrupt,
          because: "the script may belong to another client; run it on Redis directly"),
      ]),
    .container(
      "FUNCTION", -2, unknown: .local(.unknownSubcommand),
      [
        .read("DUMP", 2),
        .read("HELP", 2),
        .read("LIST", -2),
        .read("STATS", 2),
        .write("LOAD", -3, .once, by: .functionLoad),
        .refused(
          "DELETE", 3, isWrite: true,
          because: "all clients share the library; use FUNCTION LOAD REPLACE to update it"),
        .refused(
          "FLUSH", -2, .settling, isWrite: true,
          because: "all clients share the libraries; use FUNCTION LOAD REPLACE to update one"),
        .refused(
          "KILL", 2, by: .interrupt,
          because: "the function may belong to another client; run it on Redis directly"),
        .refused(
          "RESTORE", -3, isWrite: true, by: .script,
          because: "all clients share the libraries; use FUNCTION LOAD REPLACE to update one"),
      ]),
  ]
}
