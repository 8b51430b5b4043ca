// SPDX-License-Identifier: Apache-2.0

extension CommandTable {
  static let streamRows: [CommandRow] = [
    .lookup("XLEN", 2, .one),
    .read("XPENDING", -3, .one),
    .read("XRANGE", -4, .one),
    .read("XREVRANGE", -4, .one),
    .read("XREAD", -4, by: .streams),
    .container(
      "XINFO", -2,
      [
        .read("CONSUMERS", 4, .afterSubcommand),
        .read("GROUPS", 3, .afterSubcommand),
        .read("HELP", 2),
        .read("STREAM", -3, .afterSubcommand),
      ]),

    .write("XACK", -4, .settling, .one),
    .write("XACKDEL", -6, .settling, .one, by: .streamAcknowledge),
    .write("XDEL", -3, .settling, .one),
    .write("XDELEX", -5, .settling, .one, by: .streamDelete),
    // A rejected id becomes valid once a later write has removed the last entry.
    .write("XSETID", -3, .once, .one),
    // Trims by length or minimum id, not by position.
    .write("XTRIM", -4, .settling, .one, by: .trim),

    .write("XADD", -5, .once, .one),
    // Claims count deliveries and reset idle times: a second run claims nothing, or more.
    .write("XAUTOCLAIM", -6, .once, .one),
    .write("XCLAIM", -6, .once, .one),
    // A second run would not see the delivered entries as new.
    .write("XREADGROUP", -7, .once, by: .streams),

    .container(
      "XGROUP", -2,
      [
        // A second run fails because the group exists.
        .write("CREATE", -5, .once, .afterSubcommand),
        .write("CREATECONSUMER", 5, .settling, .afterSubcommand),
        // Entries that the consumer claimed between two runs would lose their owner.
        .write("DELCONSUMER", 5, .once, .afterSubcommand),
        .write("DESTROY", 4, .settling, .afterSubcommand),
        .read("HELP", 2),
        // Entries that a consumer read between two runs would be redelivered, or skipped with `$`.
        .write("SETID", -5, .once, .afterSubcommand),
      ]),
  ]
}
