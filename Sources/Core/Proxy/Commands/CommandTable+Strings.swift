// SPDX-License-Identifier: Apache-2.0

extension CommandTable {
  static let stringRows: [CommandRow] = [
    .read("DIGEST", 2, .one),
    .lookup("GET", 2, .one),
    .read("GETRANGE", 4, .one),
    .read("LCS", -3, .two),
    .lookup("MGET", -2, .all),
    .lookup("STRLEN", 2, .one),
    // Only Redis 6 has it. Its keys are named in more than one way.
    .read("STRALGO", -2),
    .read("SUBSTR", 4, .one),

    .write("SET", -3, .absolute, .one, by: .set),
    .write("SETEX", 4, .absolute, .one),
    .write("PSETEX", 4, .absolute, .one),
    .write("MSET", -3, .absolute, .pairs),
    .write("MSETEX", -4, .absolute, by: .multiSet),

    .write("APPEND", 3, .once, .one),
    .write("DECR", 2, .once, .one),
    .write("DECRBY", 3, .once, .one),
    .write("DELEX", -2, .settling, .one, by: .deleteIf),
    .write("DELIFEQ", 3, .once, .one),
    .write("INCR", 2, .once, .one),
    .write("INCRBY", 3, .once, .one),
    .write("INCRBYFLOAT", 3, .once, .one),
    // A second run would not find the value that the first one returned.
    .write("GETDEL", 2, .once, .one),
    .write("GETEX", -2, .once, .one, by: .getExpire),
    .write("GETSET", 3, .once, .one),
    // A second run finds the first one's value and reports that nothing was set, which loses a
    // lock.
    .write("SETNX", 3, .once, .one),
    .write("MSETNX", -3, .once, .pairs),
    // This addresses by offset, and another client may write there between two runs.
    .write("SETRANGE", 4, .once, .one),
  ]

  static let bitmapRows: [CommandRow] = [
    .read("BITCOUNT", -2, .one),
    .read("BITFIELD_RO", -2, .one),
    .read("BITPOS", -3, .one),
    .read("GETBIT", 3, .one),
    // By position, as SETRANGE; the reply is the old bit.
    .write("SETBIT", 4, .once, .one),
    .write("BITFIELD", -2, .once, .one, by: .bitField),
    .write("BITOP", -4, .settling, KeyPositions(first: 2, last: -1, step: 1), by: .destination),
  ]

  static let hyperLogLogRows: [CommandRow] = [
    .adding("PFADD", -2),
    // The destination is always a source, so two runs would merge a source with its replacement.
    .write("PFMERGE", -2, .once, .all),
    // It may write, but only to cache the count.
    .write("PFCOUNT", -2, .read, .all),
    .refused(
      "PFDEBUG", -3, isWrite: true, keys: .afterSubcommand,
      because: "it is meant only for testing Redis"),
    .refused("PFSELFTEST", 1, because: "it is meant only for testing Redis"),
  ]
}
