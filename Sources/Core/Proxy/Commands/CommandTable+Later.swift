// SPDX-License-Identifier: Apache-2.0

extension CommandTable {
  /// Commands that Redis 8.6 to 8.12 added to existing types. The table relies on their
  /// documentation only, so their writes are never retried.
  static let laterRows: [CommandRow] = [
    .read("BITRANGEINTARRAY", -4, .one),
    .read("SDIFFCARD", -3, .counted),
    .read("SUNIONCARD", -3, .counted),
    .read("SEXPIRETIME", -5, .one),
    .read("SPEXPIRETIME", -5, .one),
    .read("SPTTL", -5, .one),
    .read("STTL", -5, .one),
    .write("INCREX", -2, .once, .one),
    .write("LMOVEM", -5, .once, .two),
    .write("SADDEX", -5, .once, .one),
    .write("SEXPIRE", -6, .once, .one),
    .write("SEXPIREAT", -6, .once, .one),
    .write("SPERSIST", -5, .once, .one),
    .write("SPEXPIRE", -6, .once, .one),
    .write("SPEXPIREAT", -6, .once, .one),
    .write("XCFGSET", -2, .once, .one),
    .write("XNACK", -7, .once, .one),
    .write("ZMOVE", -4, .once, .two),
    .write("ZMOVEMEMBER", -6, .once, .two),
    .blocking("BLMOVEM", -6, .two),
    .blocking("BZMOVE", -5, .two),
    .forbidden(
      "XIDMPRECORD", 5, isWrite: true, keys: .one,
      because: "it is internal to replication; use XADD"),
    .container(
      "BLESS", -2, unknown: .local(.unknownSubcommand),
      [
        .read("GET", 3, .afterSubcommand),
        .read("HELP", 2),
        .read("SCAN", -4),
        .write("CLEAR", 4, .once, .afterSubcommand),
        .write("SET", 4, .once, .afterSubcommand),
      ]),
    // PREPARE keeps names of fields on the connection, which others share.
    .container(
      "HIMPORT", -2, unknown: .local(.unknownSubcommand),
      [
        .forbidden("DISCARD", 3, because: "connections to Redis are shared; use HSET instead"),
        .forbidden("DISCARDALL", 2, because: "connections to Redis are shared; use HSET instead"),
        .forbidden("PREPARE", -4, because: "connections to Redis are shared; use HSET instead"),
        .forbidden(
          "SET", -5, isWrite: true, keys: .afterSubcommand,
          because: "connections to Redis are shared; use HSET instead"),
      ]),
  ]
}
