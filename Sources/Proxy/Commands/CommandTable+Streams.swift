// SPDX-License-Identifier: Apache-2.0

extension CommandTable {
  static let streamRows: [CommandRow] = [
    .read("XLEN", 2, .one),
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
    // An id that was refused is taken once a later write has removed the last entry.
    .write("XSETID", -3, .once, .one),
    // By length or by least id, not by position.
    .write("XTRIM", -4, .settling, .one, by: .trim),

    .write("XADD", -5, .once, .one),
    // Claims count deliveries and reset idle times: a second run claims nothing, or more.
    .write("XAUTOCLAIM", -6, .once, .one),
    .write("XCLAIM", -6, .once, .one),
    // What was delivered once is not new at the second run.
    .write("XREADGROUP", -7, .once, by: .streams),

    .container(
      "XGROUP", -2,
      [
        // The second run fails: the group is there.
        .write("CREATE", -5, .once, .afterSubcommand),
        .write("CREATECONSUMER", 5, .settling, .afterSubcommand),
        // What the consumer has claimed between two runs would be pending for nobody.
        .write("DELCONSUMER", 5, .once, .afterSubcommand),
        .write("DESTROY", 4, .settling, .afterSubcommand),
        .read("HELP", 2),
        // What a consumer has read between two runs is delivered again, or with `$` skipped.
        .write("SETID", -5, .once, .afterSubcommand),
      ]),
  ]
}
